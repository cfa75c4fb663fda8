use crate::{write, CHANNEL};
use fred::prelude::*;
use std::time::Duration;

fn builder(mode: &str) -> Result<Builder, Error> {
    // begin fred
    let mut builder = Builder::from_config(Config::from_url(match mode {
        "address" => "redis://10.0.0.9:6379",
        "sentinel" => "redis-sentinel://10.0.0.1:26379?node=10.0.0.2:26379&node=10.0.0.3:26379\
                       &sentinelServiceName=mymaster",
        "cluster" => "redis-cluster://10.0.0.1:6379?node=10.0.0.2:6379&node=10.0.0.3:6379",
        _ => "rediss-cluster://app:secret@10.0.0.1:6379?node=10.0.0.2:6379&node=10.0.0.3:6379",
    })?);
    builder.set_policy(ReconnectPolicy::new_constant(0, 200));
    builder.with_connection_config(|config| {
        config.unresponsive.max_timeout = Some(Duration::from_secs(3));
        config.connection_timeout = Duration::from_secs(1);
        config.internal_command_timeout = Duration::from_secs(1);
    });
    // A node that resumes sends the missed messages at once. More than this ends `on_message`.
    builder.with_performance_config(|config| config.broadcast_channel_capacity = 4096);
    // end fred
    Ok(builder)
}

pub async fn run(mode: &str) -> Result<(), Error> {
    let client = builder(mode)?.build()?;
    client.init().await?;
    let subscriber = builder(mode)?.build_subscriber_client()?;
    subscriber.init().await?;
    subscriber.manage_subscriptions();
    subscriber.on_message(|message| async move {
        println!("fred message {}", message.value.convert::<String>()?);
        Ok(())
    });
    subscriber.subscribe(CHANNEL).await?;
    write("fred", async |key, number| client.rpush(key, number as i64).await).await;
    Ok(())
}
