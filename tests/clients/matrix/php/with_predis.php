<?php
// The client matrix's use of Predis.

require "Predis/Autoloader.php";
Predis\Autoloader::register();

// begin Predis
function connect(string $mode): Predis\Client {
    $nodes = fn($rest) => array_map(fn($host) => ["host" => $host] + $rest, ["10.0.0.1", "10.0.0.2", "10.0.0.3"]);
    $parameters = ["timeout" => 1, "read_write_timeout" => 3];
    if ($mode === "address") return new Predis\Client(["host" => "10.0.0.9", "port" => 6379] + $parameters);
    if ($mode === "sentinel") {
        $redis = new Predis\Client($nodes(["port" => 26379, "timeout" => 1, "read_write_timeout" => 1]),
            ["replication" => "sentinel", "service" => "mymaster", "parameters" => $parameters]);
        $redis->getConnection()->setUpdateSentinels(true);  // Otherwise it uses each Sentinel only once.
        $redis->getConnection()->setRetryWait(250);
        return $redis;
    }
    if ($mode === "tls") $parameters += ["scheme" => "tls", "username" => "app", "password" => "secret"];
    return new Predis\Client($nodes(["port" => 6379]), ["cluster" => "redis", "parameters" => $parameters]);
}

// Pass one command, as in: with_redis($mode, fn($redis) => $redis->get("greeting"))
function with_redis(string $mode, callable $command, bool $may_retry = true): mixed {
    static $redis = null;
    try {
        return $command($redis ??= connect($mode));
    } catch (Predis\PredisException $error) {
        $redis = null;  // The old object has forgotten the nodes that failed.
        $has_no_nodes = $error instanceof Predis\ClientException;
        return $may_retry && $has_no_nodes ? with_redis($mode, $command, false) : throw $error;
    }
}
// end Predis

function push($redis, string $key, int $number): void {
    $redis->rpush($key, [$number]);
}

// Predis subscribes only on a client of one node.
function listen($redis, string $channel, callable $print): void {
    $connection = $redis->getConnection();
    if ($connection instanceof Predis\Connection\Aggregate\RedisCluster) $connection->askSlotsMap();
    if ($connection instanceof Predis\Connection\AggregateConnectionInterface) {
        $connection = $connection->getConnection($redis->createCommand("rpush", [$channel, ""]));
    }
    foreach ((new Predis\Client($connection))->pubSubLoop(["subscribe" => $channel]) as $event) {
        if ($event->kind === "message") $print($event->payload);
    }
}
