use crate::{write, CHANNEL, PAUSE};
use redis::aio::{ConnectionManager, ConnectionManagerConfig, MultiplexedConnection};
use redis::cluster::ClusterClient;
use redis::cluster_async::ClusterConnection;
use redis::sentinel::{SentinelClient, SentinelNodeConnectionInfo, SentinelServerType};
use redis::{AsyncCommands, AsyncConnectionConfig, Client, ProtocolVersion, PushInfo, PushKind};
use redis::{RedisConnectionInfo, RedisResult};
use std::time::Duration;
use tokio::sync::mpsc::{unbounded_channel, UnboundedSender};

type Pushes = UnboundedSender<PushInfo>;

// begin redis-rs
const TIMEOUT: Option<Duration> = Some(Duration::from_secs(3));

async fn address(pushes: Pushes) -> RedisResult<ConnectionManager> {
    let config = ConnectionManagerConfig::new().set_response_timeout(TIMEOUT);
    let config = config.set_push_sender(pushes).set_automatic_resubscription();
    Client::open("redis://10.0.0.9:6379?protocol=resp3")?
        .get_connection_manager_with_config(config).await
}

// This connection does not reconnect. Call this again after an error or a Disconnection push.
async fn sentinel(pushes: Pushes) -> RedisResult<MultiplexedConnection> {
    let nodes = vec!["redis://10.0.0.1:26379", "redis://10.0.0.2:26379", "redis://10.0.0.3:26379"];
    let resp3 = RedisConnectionInfo::default().set_protocol(ProtocolVersion::RESP3);
    let master = SentinelNodeConnectionInfo::default().set_redis_connection_info(resp3);
    let config = AsyncConnectionConfig::new().set_response_timeout(TIMEOUT).set_push_sender(pushes);
    SentinelClient::build(nodes, "mymaster".into(), Some(master), SentinelServerType::Master)?
        .get_async_connection_with_config(&config).await
}

async fn cluster(tls: bool, pushes: Pushes) -> RedisResult<ClusterConnection> {
    let start = if tls { "rediss://app:secret@" } else { "redis://" };
    let nodes = ["10.0.0.1", "10.0.0.2", "10.0.0.3"].map(|host| format!("{start}{host}:6379"));
    ClusterClient::builder(nodes).use_protocol(ProtocolVersion::RESP3).push_sender(pushes)
        .response_timeout(Duration::from_secs(3)).build()?.get_async_connection().await
}
// end redis-rs

/// Prints the messages. The sender is closed once `stops_at` has arrived.
fn printer(stops_at: Option<PushKind>) -> Pushes {
    let (sender, mut receiver) = unbounded_channel::<PushInfo>();
    tokio::spawn(async move {
        while let Some(push) = receiver.recv().await {
            if Some(&push.kind) == stops_at.as_ref() {
                return;
            }
            if let Some(message) = redis::Msg::from_push_info(push) {
                println!("redis-rs message {}", message.get_payload::<String>().unwrap());
            }
        }
    });
    sender
}

async fn subscribed_master() -> RedisResult<(MultiplexedConnection, Pushes)> {
    let pushes = printer(Some(PushKind::Disconnection));
    let mut connection = sentinel(pushes.clone()).await?;
    connection.subscribe(CHANNEL).await?;
    Ok((connection, pushes))
}

async fn run_with_sentinel() {
    let mut kept: Option<(MultiplexedConnection, Pushes)> = None;
    write("redis-rs", async |key, number| -> RedisResult<()> {
        let mut master = kept.take().filter(|(_, pushes)| !pushes.is_closed());
        while master.is_none() {
            master = subscribed_master().await.ok();
            tokio::time::sleep(PAUSE).await;
        }
        let () = master.as_mut().unwrap().0.rpush(key, number).await?;
        kept = master;
        Ok(())
    })
    .await
}

pub async fn run(mode: &str) -> RedisResult<()> {
    if mode == "sentinel" {
        run_with_sentinel().await;
    } else if mode == "address" {
        let mut connection = address(printer(None)).await?;
        connection.subscribe(CHANNEL).await?;
        write("redis-rs", async |key, number| connection.rpush(key, number).await).await;
    } else {
        let mut connection = cluster(mode == "tls", printer(None)).await?;
        connection.subscribe(CHANNEL).await?;
        write("redis-rs", async |key, number| connection.rpush(key, number).await).await;
    }
    Ok(())
}
