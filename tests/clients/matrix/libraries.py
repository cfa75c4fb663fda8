"""The libraries, modes and events of the matrix."""

import dataclasses
import pathlib
import re

SOURCES = pathlib.Path(__file__).resolve().parent

MODES = {"address": "One address", "sentinel": "Sentinel", "cluster": "Cluster", "shards": "Shards",
         "tls": "Cluster with TLS"}
EVENTS = {"kill": "Leader killed", "kill-follower": "Follower killed", "hang": "Leader hung",
          "cut": "Leader cut off", "transfer": "Transfer", "restart": "Rolling restart"}
PIN_FILES = {"java": "pom.xml", "go": "go.mod", "python": "requirements.txt", "rust": "Cargo.toml",
             "node": "package.json", "php": "versions.txt", "ruby": "versions.txt"}


@dataclasses.dataclass
class Library:
    source: str  # the file with its connection snippet
    pin: str  # the text before its version in the language's file; empty for a stand-in
    has_sentinel: bool = True

    @property
    def language(self):
        return self.source.split("/")[0]

    @property
    def version(self):
        if not self.pin:
            return "(stand-in)"
        text = (SOURCES / self.language / PIN_FILES[self.language]).read_text()
        return re.search(re.escape(self.pin) + r"\D*(\d+\.\d+\.\d+)", text)[1]


LIBRARIES = {
    "Jedis": Library("java/WithJedis.java", ">jedis<"),
    "Lettuce": Library("java/WithLettuce.java", ">lettuce-core<"),
    "Redisson": Library("java/WithRedisson.java", ">redisson<"),
    "go-redis": Library("go/main.go", "go-redis/v9"),
    "rueidis": Library("go/main.go", "redis/rueidis"),
    "redis-py": Library("python/main.py", "redis=="),
    "redis-rs": Library("rust/src/with_redis_rs.rs", "redis = "),
    "fred": Library("rust/src/with_fred.rs", "fred = "),
    "ioredis": Library("node/main.js", '"ioredis"'),
    "node-redis": Library("node/main.js", '"redis"'),
    "GLIDE": Library("node/main.js", 'valkey-glide"', has_sentinel=False),
    "phpredis": Library("php/with_phpredis.php", "php-redis"),
    "Predis": Library("php/with_predis.php", "php-predis"),
    "redis-rb": Library("ruby/main.rb", "ruby-redis"),
    "StackExchange.Redis": Library("python/stand_in.py", ""),
}
