//! The Rust programs of the client matrix. programs.py describes the arguments and the output.

mod with_fred;
mod with_redis_rs;

use std::{fmt::Debug, time::Duration};

const CHANNEL: &str = "{b}news";
const PAUSE: Duration = Duration::from_millis(100);

async fn write<E: Debug>(library: &str, mut push: impl AsyncFnMut(String, u64) -> Result<(), E>) {
    for number in 1.. {
        let tag = ["{a}", "{b}"][number as usize % 2];
        match push(format!("{tag}{library}"), number).await {
            Ok(()) => println!("{library} ok {number}"),
            Err(error) => println!("{library} error {number} {:?}", format!("{error:?}")),
        }
        tokio::time::sleep(PAUSE).await;
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let arguments: Vec<String> = std::env::args().collect();
    let mode = &arguments[1];
    let chosen = |library: &str| arguments[2..].iter().any(|name| name == library);
    std::thread::spawn(|| {
        std::io::stdin().lines().count();
        std::process::exit(0);
    });
    tokio::join!(
        async {
            if chosen("redis-rs") {
                with_redis_rs::run(mode).await.unwrap()
            }
        },
        async {
            if chosen("fred") {
                with_fred::run(mode).await.unwrap()
            }
        },
    );
}
