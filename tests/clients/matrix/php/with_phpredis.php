<?php
// The client matrix's use of phpredis.

// begin phpredis
function connect(string $mode): Redis|RedisCluster {
    $hosts = ["10.0.0.1", "10.0.0.2", "10.0.0.3"];
    if ($mode === "address") return open("10.0.0.9", 6379, 3);
    if ($mode === "sentinel") {
        foreach ($hosts as $host) {
            try {
                $master = open($host, 26379, 1)->rawCommand("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster");
                if ($master) return open($master[0], (int) $master[1], 3);
            } catch (RedisException) {
                // Ask the next node.
            }
        }
        throw new RedisException("no Sentinel names a master that is reachable");
    }
    $login = $mode === "tls" ? [["app", "secret"], ["verify_peer" => true]] : [];
    return new RedisCluster(null, array_map(fn($host) => "$host:6379", $hosts), 1, 3, false, ...$login);
}

function open(string $host, int $port, float $read_timeout): Redis {
    $redis = new Redis();
    $redis->connect($host, $port, 1, null, 0, $read_timeout);
    return $redis;
}

// Pass one command, as in: with_redis($mode, fn($redis) => $redis->get("greeting"))
function with_redis(string $mode, callable $command, bool $may_retry = true): mixed {
    static $redis = null;
    try {
        return $command($redis ??= connect($mode));
    } catch (RedisException | RedisClusterException $error) {
        $redis = null;  // The old object would not find the new leader.
        $was_not_sent = str_starts_with($error->getMessage(), "Can't communicate with any node");
        return $may_retry && $was_not_sent ? with_redis($mode, $command, false) : throw $error;
    }
}
// end phpredis

function push($redis, string $key, int $number): void {
    // phpredis throws for some error replies, and returns false for the others.
    if ($redis->rPush($key, $number) === false) {
        throw new RuntimeException($redis->getLastError() ?? "no reply");
    }
}

function listen($redis, string $channel, callable $print): void {
    $redis->subscribe([$channel], fn($redis, $channel, $message) => $print($message));
}
