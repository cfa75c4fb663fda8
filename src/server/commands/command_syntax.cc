// The syntax of all commands, a line each, and the parser that makes COMMAND DOCS' arguments of it.
//
//   key  count           an argument. Its name tells its type: see kTypes
//   start:string         one of another type than that
//   GET                  a word that the client writes as it is
//   COUNT count          an argument behind such a word
//   LIMIT (offset count) several in a row
//   order(ASC|DESC)      one of several. "order" is shown to nobody; without it the group is called
//                        after its members: (ON|OFF) is on_off
//   CH:change            a word that has another name than "ch"
//   [x]                  may be left out
//   x...                 may be repeated; [GET x]... with its word, [WEIGHTS x...] without
//   x@6.2.0              came with that version of Redis, later than the command
//   key#1                is found by the command's second key specification, not the first
#include "server/commands/command_syntax.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/parse.h"

namespace metastore::server {
namespace {

// By name, in the order of bytes. A command without arguments has no line.
constexpr CommandSyntax kSyntaxes[] = {
    {"acl|cat", "[category]"},
    {"acl|deluser", "username..."},
    {"acl|dryrun", "username command [arg...]"},
    {"acl|genpass", "[bits]"},
    {"acl|getuser", "username"},
    {"acl|log", "[operation(count:integer|RESET)]"},
    {"acl|setuser", "username [rule...]"},
    {"append", "key value"},
    {"auth", "[username@6.0.0] password"},
    {"bgsave", "[operation(SCHEDULE@3.2.2|CANCEL)]"},
    {"bitcount", "key [range(start end [unit(BYTE|BIT)@7.0.0])]"},
    {"bitfield",
     "key [operation(GET get-block(encoding offset)|write([OVERFLOW overflow-block(WRAP|SAT|FAIL)] "
     "write-operation(SET set-block(encoding offset value:integer)|INCRBY incrby-block(encoding "
     "offset increment))))]..."},
    {"bitfield_ro", "key [GET get-block(encoding offset)]..."},
    {"bitop", "operation(AND|OR|XOR|NOT|DIFF|DIFF1|ANDOR|ONE) destkey key#1..."},
    {"bitpos", "key bit [range(start [end-unit-block(end [unit(BYTE|BIT)@7.0.0])])]"},
    {"blmove", "source destination#1 wherefrom(LEFT|RIGHT) whereto(LEFT|RIGHT) timeout"},
    {"blmpop", "timeout numkeys key... where(LEFT|RIGHT) [COUNT count]"},
    {"blpop", "key... timeout"},
    {"brpop", "key... timeout"},
    {"brpoplpush", "source destination#1 timeout"},
    {"bzmpop", "timeout numkeys key... where(MIN|MAX) [COUNT count]"},
    {"bzpopmax", "key... timeout"},
    {"bzpopmin", "key... timeout"},
    {"client|caching", "mode(YES|NO)"},
    {"client|capa", "capability..."},
    {"client|import-source", "enabled(ON|OFF)"},
    {"client|kill",
     "filter(old-format|new-format([ID client-id@2.8.12]|[TYPE "
     "client-type(NORMAL|MASTER@3.2.0|PRIMARY|SLAVE|REPLICA@5.0.0|PUBSUB)@2.8.12]|[USER "
     "username]|[ADDR "
     "addr]|[LADDR laddr@6.2.0]|[SKIPME skipme(YES|NO)]|[MAXAGE maxage:integer]|[IDLE "
     "idle:integer]|[NAME name:string]|[LIB-NAME lib-name:string]|[LIB-VER lib-ver:string]|[IP "
     "ip:string]|[DB db:integer]|[FLAGS flags:string]|[CAPA capa:string]|[NOT-NAME "
     "not-name:string]|[NOT-LIB-NAME not-lib-name:string]|[NOT-LIB-VER not-lib-ver:string]|[NOT-IP "
     "not-ip:string]|[NOT-DB not-db:integer]|[NOT-FLAGS not-flags:string]|[NOT-CAPA "
     "not-capa:string]|[NOT-ID not-client-id:integer...]|[NOT-TYPE not-type]|[NOT-USER "
     "not-user]|[NOT-ADDR not-addr]|[NOT-LADDR not-laddr])...)"},
    {"client|list",
     "[TYPE client-type(NORMAL|MASTER|REPLICA|PUBSUB)@5.0.0] [ID client-id...@6.2.0] [USER "
     "username] [ADDR addr] [LADDR laddr] [SKIPME skipme(YES|NO)] [MAXAGE maxage:integer] [IDLE "
     "idle:integer] [NAME name:string] [LIB-NAME lib-name:string] [LIB-VER lib-ver:string] [IP "
     "ip:string] [DB db:integer] [FLAGS flags:string] [CAPA capa:string] [NOT-NAME "
     "not-name:string] [NOT-LIB-NAME not-lib-name:string] [NOT-LIB-VER not-lib-ver:string] [NOT-IP "
     "not-ip:string] [NOT-DB not-db:integer] [NOT-FLAGS not-flags:string] [NOT-CAPA "
     "not-capa:string] [NOT-ID not-client-id:integer...] [NOT-TYPE not-type] [NOT-USER not-user] "
     "[NOT-ADDR not-addr] [NOT-LADDR not-laddr]"},
    {"client|no-evict", "enabled(ON|OFF)"},
    {"client|no-touch", "enabled(ON|OFF)"},
    {"client|pause", "timeout:integer [mode(WRITE|ALL)@6.2.0]"},
    {"client|reply", "action(ON|OFF|SKIP)"},
    {"client|setinfo", "attr(LIB-NAME libname|LIB-VER libver)"},
    {"client|setname", "connection-name"},
    {"client|tracking",
     "status(ON|OFF) [REDIRECT client-id] [PREFIX prefix]... [BCAST] [OPTIN] [OPTOUT] [NOLOOP]"},
    {"client|unblock", "client-id [unblock-type(TIMEOUT|ERROR)]"},
    {"clusterscan", "cursor:string [MATCH pattern] [COUNT count] [TYPE type] [SLOT slot]"},
    {"cluster|count-failure-reports", "node-id"},
    {"cluster|countkeysinslot", "slot"},
    {"cluster|failover", "[options(FORCE|TAKEOVER)]"},
    {"cluster|flushslot", "slot [flush-type(ASYNC|SYNC)]"},
    {"cluster|forget", "node-id"},
    {"cluster|getkeysinslot", "slot count"},
    {"cluster|keyslot", "key:string"},
    {"cluster|meet", "ip port:integer [cluster-bus-port:integer@4.0.0]"},
    {"cluster|replicas", "node-id"},
    {"cluster|replicate", "node-id"},
    {"cluster|reset", "[reset-type(HARD|SOFT)]"},
    {"cluster|set-config-epoch", "config-epoch:integer"},
    {"cluster|slaves", "node-id"},
    {"cluster|slot-stats",
     "filter(SLOTSRANGE slotsrange(start-slot:integer end-slot:integer)|ORDERBY orderby(metric "
     "[LIMIT limit] [order(ASC|DESC)]))"},
    {"commandlog|get", "count type(SLOW|LARGE-REQUEST|LARGE-REPLY)"},
    {"commandlog|len", "type(SLOW|LARGE-REQUEST|LARGE-REPLY)"},
    {"commandlog|reset", "type(SLOW|LARGE-REQUEST|LARGE-REPLY)"},
    {"command|docs", "[command-name...]"},
    {"command|getkeys", "command [arg...]"},
    {"command|getkeysandflags", "command [arg...]"},
    {"command|info", "[command-name...]"},
    {"command|list", "[FILTERBY filterby(MODULE module-name|ACLCAT category|PATTERN pattern)]"},
    {"config|get", "parameter..."},
    {"config|set", "data(parameter value)..."},
    {"copy", "source destination#1 [DB destination-db] [REPLACE]"},
    {"decr", "key"},
    {"decrby", "key decrement"},
    {"del", "key..."},
    {"delex",
     "key [condition(IFEQ ifeq-value|IFNE ifne-value|IFDEQ ifdeq-digest:integer|IFDNE "
     "ifdne-digest:integer)]"},
    {"delifeq", "key value"},
    {"digest", "key"},
    {"dump", "key"},
    {"echo", "message"},
    {"eval", "script numkeys [key...] [arg...]"},
    {"eval_ro", "script numkeys [key...] [arg...]"},
    {"evalsha", "sha1 numkeys [key...] [arg...]"},
    {"evalsha_ro", "sha1 numkeys [key...] [arg...]"},
    {"exists", "key..."},
    {"expire", "key seconds [condition(NX|XX|GT|LT)@7.0.0]"},
    {"expireat", "key unix-time-seconds [condition(NX|XX|GT|LT)@7.0.0]"},
    {"expiretime", "key"},
    {"failover", "[TO target(host port:integer [FORCE])] [ABORT] [TIMEOUT milliseconds]"},
    {"fcall", "function numkeys [key...] [arg...]"},
    {"fcall_ro", "function numkeys [key...] [arg...]"},
    {"flushall", "[flush-type(ASYNC@4.0.0|SYNC@6.2.0)]"},
    {"flushdb", "[flush-type(ASYNC@4.0.0|SYNC@6.2.0)]"},
    {"function|delete", "library-name"},
    {"function|flush", "[flush-type(ASYNC|SYNC)]"},
    {"function|list", "[LIBRARYNAME library-name-pattern] [WITHCODE]"},
    {"function|load", "[REPLACE] function-code"},
    {"function|restore", "serialized-value [policy(FLUSH|APPEND|REPLACE)]"},
    {"geoadd", "key [condition(NX|XX)@6.2.0] [CH:change@6.2.0] data(longitude latitude member)..."},
    {"geodist", "key member1 member2 [unit(M|KM|FT|MI)]"},
    {"geohash", "key [member...]"},
    {"geopos", "key [member...]"},
    {"georadius",
     "key longitude latitude radius unit(M|KM|FT|MI) [WITHCOORD] [WITHDIST] [WITHHASH] "
     "[count-block(COUNT count [ANY@6.2.0])] [order(ASC|DESC)] [store(STORE storekey#1|STOREDIST "
     "storedistkey#2)]"},
    {"georadius_ro",
     "key longitude latitude radius unit(M|KM|FT|MI) [WITHCOORD] [WITHDIST] [WITHHASH] "
     "[count-block(COUNT count [ANY@6.2.0])] [order(ASC|DESC)]"},
    {"georadiusbymember",
     "key member radius unit(M|KM|FT|MI) [WITHCOORD] [WITHDIST] [WITHHASH] [count-block(COUNT "
     "count [ANY])] [order(ASC|DESC)] [store(STORE storekey#1|STOREDIST storedistkey#2)]"},
    {"georadiusbymember_ro",
     "key member radius unit(M|KM|FT|MI) [WITHCOORD] [WITHDIST] [WITHHASH] [count-block(COUNT "
     "count [ANY])] [order(ASC|DESC)]"},
    {"geosearch",
     "key [from(FROMMEMBER member|FROMLONLAT fromlonlat(longitude latitude))] by(circle(BYRADIUS "
     "radius unit(M|KM|FT|MI))|box(BYBOX width height unit(M|KM|FT|MI))|polygon(BYPOLYGON "
     "num-vertices:integer vertices(longitude latitude)...)) [order(ASC|DESC)] [count-block(COUNT "
     "count [ANY])] [WITHCOORD] [WITHDIST] [WITHHASH]"},
    {"geosearchstore",
     "destination source#1 [from(FROMMEMBER member|FROMLONLAT fromlonlat(longitude latitude))] "
     "by(circle(BYRADIUS radius unit(M|KM|FT|MI))|box(BYBOX width height "
     "unit(M|KM|FT|MI))|polygon(BYPOLYGON num-vertices:integer vertices(longitude latitude)...)) "
     "[order(ASC|DESC)] [count-block(COUNT count [ANY])] [STOREDIST]"},
    {"get", "key"},
    {"getbit", "key offset"},
    {"getdel", "key"},
    {"getex",
     "key [expiration(EX seconds|PX milliseconds|EXAT unix-time-seconds"
     "|PXAT unix-time-milliseconds|PERSIST)]"},
    {"getrange", "key start end"},
    {"getset", "key value"},
    {"hdel", "key field..."},
    {"hello", "[arguments(protover [AUTH auth(username password)] [SETNAME clientname])]"},
    {"hexists", "key field"},
    {"hexpire", "key seconds [condition(NX|XX|GT|LT)] FIELDS fields(numfields field...)"},
    {"hexpireat",
     "key unix-time-seconds [condition(NX|XX|GT|LT)] FIELDS fields(numfields field...)"},
    {"hexpiretime", "key FIELDS fields(numfields field...)"},
    {"hget", "key field"},
    {"hgetall", "key"},
    {"hgetdel", "key FIELDS fields(numfields field...)"},
    {"hgetex",
     "key [expiration(EX seconds|PX milliseconds|EXAT unix-time-seconds|PXAT "
     "unix-time-milliseconds|PERSIST)] FIELDS fields(numfields field...)"},
    {"hincrby", "key field increment"},
    {"hincrbyfloat", "key field increment:double"},
    {"hkeys", "key"},
    {"hlen", "key"},
    {"hmget", "key field..."},
    {"hmset", "key data(field value)..."},
    {"hotkeys|start",
     "METRICS metrics(count [CPU] [NET]) [COUNT k:integer] [DURATION seconds] [SAMPLE "
     "ratio:integer] [SLOTS slots(count slot...)]"},
    {"hpersist", "key FIELDS fields(numfields field...)"},
    {"hpexpire", "key milliseconds [condition(NX|XX|GT|LT)] FIELDS fields(numfields field...)"},
    {"hpexpireat",
     "key unix-time-milliseconds [condition(NX|XX|GT|LT)] FIELDS fields(numfields field...)"},
    {"hpexpiretime", "key FIELDS fields(numfields field...)"},
    {"hpttl", "key FIELDS fields(numfields field...)"},
    {"hrandfield", "key [options(count [WITHVALUES])]"},
    {"hscan", "key cursor [MATCH pattern] [COUNT count] [NOVALUES]"},
    {"hset", "key data(field value)..."},
    {"hsetex",
     "key [key-condition(NX|XX)] [condition(FNX|FXX)] [expiration(EX seconds|PX milliseconds|EXAT "
     "unix-time-seconds|PXAT unix-time-milliseconds|KEEPTTL)] FIELDS fields(numfields data(field "
     "value)...)"},
    {"hsetnx", "key field value"},
    {"hstrlen", "key field"},
    {"httl", "key FIELDS fields(numfields field...)"},
    {"hvals", "key"},
    {"iflock", "name:key token:integer [call(command [arg...])]"},
    {"ifrev", "key revision:integer [call(command [arg...])]"},
    {"import|begin", "id:string"},
    {"import|chunk", "id:string number:integer existing(KEEP|REPLACE) data:string"},
    {"import|end", "id:string"},
    {"incr", "key"},
    {"incrby", "key increment"},
    {"incrbyfloat", "key increment:double"},
    {"increx",
     "key [increment(BYFLOAT float:double|BYINT integer:integer)] [SATURATE] [LBOUND lowerbound] "
     "[UBOUND upperbound] [expiration(EX seconds|PX milliseconds|EXAT unix-time-seconds|PXAT "
     "unix-time-milliseconds|PERSIST)] [ENX]"},
    {"info", "[section...]"},
    {"keys", "pattern"},
    {"latency|graph", "event"},
    {"latency|histogram", "[command...]"},
    {"latency|history", "event"},
    {"latency|reset", "[event...]"},
    {"lcs", "key1 key2 [LEN] [IDX] [MINMATCHLEN min-match-len] [WITHMATCHLEN]"},
    {"lindex", "key index"},
    {"linsert", "key where(BEFORE|AFTER) pivot element"},
    {"llen", "key"},
    {"lmove", "source destination#1 wherefrom(LEFT|RIGHT) whereto(LEFT|RIGHT)"},
    {"lmpop", "numkeys key... where(LEFT|RIGHT) [COUNT count]"},
    {"lock|acquire", "name:key owner ttl-ms:integer [WAIT timeout-ms:integer] [QUEUE]"},
    {"lock|cancel", "name:key owner"},
    {"lock|info", "name:key"},
    {"lock|release", "name:key owner"},
    {"lock|renew", "name:key owner ttl-ms:integer"},
    {"lolwut", "[VERSION version]"},
    {"lpop", "key [count@6.2.0]"},
    {"lpos", "key element [RANK rank] [COUNT num-matches] [MAXLEN len]"},
    {"lpush", "key element..."},
    {"lpushx", "key element..."},
    {"lrange", "key start stop"},
    {"lrem", "key count element"},
    {"lset", "key index element"},
    {"ltrim", "key start stop"},
    {"memory|usage", "key [SAMPLES count]"},
    {"mget", "key..."},
    {"migrate",
     "host port:integer key destination-db:integer timeout:integer [COPY@3.0.0] [REPLACE@3.0.0] "
     "[authentication(AUTH password|AUTH2 (username password))] [KEYS key#1...]"},
    {"module|unload", "name"},
    {"move", "key db"},
    {"mset", "data(key value)..."},
    {"msetex",
     "numkeys data(key value)... [condition(NX|XX)] [expiration(EX seconds|PX milliseconds|EXAT "
     "unix-time-seconds|PXAT unix-time-milliseconds|KEEPTTL)]"},
    {"msetnx", "data(key value)..."},
    {"object|encoding", "key"},
    {"object|freq", "key"},
    {"object|idletime", "key"},
    {"object|refcount", "key"},
    {"once", "token [call(command [arg...])]"},
    {"persist", "key"},
    {"pexpire", "key milliseconds [condition(NX|XX|GT|LT)@7.0.0]"},
    {"pexpireat", "key unix-time-milliseconds [condition(NX|XX|GT|LT)@7.0.0]"},
    {"pexpiretime", "key"},
    {"pfadd", "key [element...]"},
    {"pfcount", "key..."},
    {"pfdebug", "subcommand key"},
    {"pfmerge", "destkey [sourcekey#1...]"},
    {"ping", "[message]"},
    {"psetex", "key milliseconds value"},
    {"psubscribe", "pattern..."},
    {"psync", "replicationid:string offset:integer"},
    {"pttl", "key"},
    {"publish", "channel message"},
    {"pubsub|channels", "[pattern]"},
    {"pubsub|numsub", "[channel...]"},
    {"pubsub|shardchannels", "[pattern]"},
    {"pubsub|shardnumsub", "[shardchannel...]"},
    {"punsubscribe", "[pattern...]"},
    {"raft|add", "id:integer url [LEARNER]"},
    {"raft|promote", "id:integer"},
    {"raft|reconfigure", "change(ADD (id:integer url [LEARNER])|REMOVE id:integer)..."},
    {"raft|remove", "id:integer..."},
    {"raft|transfer", "[id:integer]"},
    {"raiserev", "revision:integer"},
    {"rename", "key newkey#1"},
    {"renamenx", "key newkey#1"},
    {"replicaof",
     "args((host port:integer [FLUSH] [CLUSTER] [TLS] [SNI name] [authentication(AUTH password|"
     "AUTH2 (username password))])|(NO (ONE) [FORCE]))"},
    {"restore",
     "key ttl serialized-value [REPLACE@3.0.0] [ABSTTL@5.0.0] [IDLETIME seconds@5.0.0] "
     "[FREQ frequency@5.0.0]"},
    {"restore-asking",
     "key ttl serialized-value [REPLACE@3.0.0] [ABSTTL@5.0.0] [IDLETIME seconds@5.0.0] "
     "[FREQ frequency@5.0.0]"},
    {"revision", "key"},
    {"rpop", "key [count@6.2.0]"},
    {"rpoplpush", "source destination#1"},
    {"rpush", "key element..."},
    {"rpushx", "key element..."},
    {"sadd", "key member..."},
    {"scan", "cursor [MATCH pattern] [COUNT count] [TYPE type@6.0.0]"},
    {"scard", "key"},
    {"script|debug", "mode(YES|SYNC|NO) [engine]"},
    {"script|exists", "sha1..."},
    {"script|flush", "[flush-type(ASYNC|SYNC)@6.2.0]"},
    {"script|load", "script"},
    {"script|show", "sha1"},
    {"sdiff", "key..."},
    {"sdiffstore", "destination key#1..."},
    {"select", "index"},
    {"sentinel|ckquorum", "master-name"},
    {"sentinel|failover", "master-name"},
    {"sentinel|get-master-addr-by-name", "master-name"},
    {"sentinel|get-primary-addr-by-name", "primary-name"},
    {"sentinel|master", "master-name"},
    {"sentinel|primary", "primary-name"},
    {"sentinel|replicas", "master-name"},
    {"sentinel|sentinels", "master-name"},
    {"sentinel|slaves", "master-name"},
    {"set",
     "key value [condition(NX|XX|IFEQ ifeq-value@8.4.0|IFNE ifne-value@8.4.0|IFDEQ "
     "ifdeq-digest:integer@8.4.0|IFDNE ifdne-digest:integer@8.4.0)@2.6.12] [GET@6.2.0] "
     "[expiration(EX seconds@2.6.12|PX milliseconds@2.6.12|EXAT unix-time-seconds@6.2.0|PXAT "
     "unix-time-milliseconds@6.2.0|KEEPTTL@6.0.0)]"},
    {"setbit", "key offset value:integer"},
    {"setex", "key seconds value"},
    {"setnx", "key value"},
    {"setrange", "key offset value"},
    {"shutdown",
     "[save-selector(NOSAVE|SAVE)] [NOW@7.0.0] [FORCE@7.0.0] [ABORT@7.0.0] [SAFE] [FAILOVER]"},
    {"sinter", "key..."},
    {"sintercard", "numkeys key... [LIMIT limit]"},
    {"sinterstore", "destination key#1..."},
    {"sismember", "key member"},
    {"slaveof",
     "args((host port:integer [FLUSH] [CLUSTER] [TLS] [SNI name] [authentication(AUTH password|"
     "AUTH2 (username password))])|(NO (ONE) [FORCE]))"},
    {"slowlog|get", "[count]"},
    {"smembers", "key"},
    {"smismember", "key member..."},
    {"smove", "source destination#1 member"},
    {"sort",
     "key [BY by-pattern#1] [LIMIT limit(offset count)] [GET get-pattern#1]... [order(ASC|DESC)] "
     "[ALPHA:sorting] [STORE destination#2]"},
    {"sort_ro",
     "key [BY by-pattern#1] [LIMIT limit(offset count)] [GET get-pattern#1]... [order(ASC|DESC)] "
     "[ALPHA:sorting]"},
    {"spop", "key [count@3.2.0]"},
    {"spublish", "shardchannel message"},
    {"srandmember", "key [count@2.6.0]"},
    {"srem", "key member..."},
    {"sscan", "key cursor [MATCH pattern] [COUNT count]"},
    {"ssubscribe", "shardchannel..."},
    {"strlen", "key"},
    {"subscribe", "channel..."},
    {"substr", "key start end"},
    {"sunion", "key..."},
    {"sunionstore", "destination key#1..."},
    {"sunsubscribe", "[shardchannel...]"},
    {"swapdb", "index1 index2"},
    {"touch", "key..."},
    {"ttl", "key"},
    {"type", "key"},
    {"unlink", "key..."},
    {"unsubscribe", "[channel...]"},
    {"wait", "numreplicas timeout:integer"},
    {"waitaof", "numlocal numreplicas timeout:integer"},
    {"watch", "key..."},
    {"xack", "key group id..."},
    {"xackdel", "key group [condition(KEEPREF|DELREF|ACKED)] IDS ids(numids:integer id...)"},
    {"xadd",
     "key [NOMKSTREAM@6.2.0] [condition(KEEPREF|DELREF|ACKED)] [idmp(IDMPAUTO pid|IDMP idmp(pid "
     "iid))@8.6.0] [trim(strategy(MAXLEN|MINID@6.2.0) [operator(=:equal|~:approximately)] "
     "threshold [LIMIT count@6.2.0])] id-selector(*:auto-id|id) data(field value)..."},
    {"xautoclaim", "key group consumer min-idle-time start:string [COUNT count] [JUSTID]"},
    {"xcfgset", "key [IDMP-DURATION idmp-duration:integer] [IDMP-MAXSIZE idmp-maxsize:integer]"},
    {"xclaim",
     "key group consumer min-idle-time id... [IDLE ms] [TIME unix-time-milliseconds] [RETRYCOUNT "
     "count] [FORCE] [JUSTID] [LASTID lastid]"},
    {"xdel", "key id..."},
    {"xdelex", "key [condition(KEEPREF|DELREF|ACKED)] IDS ids(numids:integer id...)"},
    {"xgroup|create", "key group id-selector(id|$:new-id) [MKSTREAM] [ENTRIESREAD entriesread]"},
    {"xgroup|createconsumer", "key group consumer"},
    {"xgroup|delconsumer", "key group consumer"},
    {"xgroup|destroy", "key group"},
    {"xgroup|setid", "key group id-selector(id|$:new-id) [ENTRIESREAD entriesread]"},
    {"xidmprecord", "key pid iid stream-id"},
    {"xinfo|consumers", "key group"},
    {"xinfo|groups", "key"},
    {"xinfo|stream", "key [full-block(FULL [COUNT count])]"},
    {"xlen", "key"},
    {"xnack",
     "key group mode(SILENT|FAIL|FATAL) IDS ids(numids:integer id...) [RETRYCOUNT count] [FORCE]"},
    {"xpending",
     "key group "
     "[filters([IDLE min-idle-time:integer@6.2.0] start:string end:string count [consumer])]"},
    {"xrange", "key start:string end:string [COUNT count]"},
    {"xread", "[COUNT count] [BLOCK milliseconds] STREAMS streams(key... id...)"},
    {"xreadgroup",
     "GROUP group-block(group consumer) [COUNT count] [BLOCK milliseconds] [CLAIM "
     "min-idle-time:integer] [NOACK] STREAMS streams(key... id...)"},
    {"xrevrange", "key end:string start:string [COUNT count]"},
    {"xsetid",
     "key last-id [ENTRIESADDED entries-added@7.0.0] [MAXDELETEDID max-deleted-id@7.0.0]"},
    {"xtrim",
     "key trim(strategy(MAXLEN|MINID@6.2.0) [operator(=:equal|~:approximately)] threshold [LIMIT "
     "count@6.2.0] [condition(KEEPREF|DELREF|ACKED)])"},
    {"zadd",
     "key [condition(NX|XX)@3.0.2] [comparison(GT|LT)@6.2.0] [CH:change@3.0.2] "
     "[INCR:increment@3.0.2] data(score member)..."},
    {"zcard", "key"},
    {"zcount", "key min:double max:double"},
    {"zdiff", "numkeys key... [WITHSCORES]"},
    {"zdiffstore", "destination numkeys key#1..."},
    {"zincrby", "key increment member"},
    {"zinter",
     "numkeys key... [WEIGHTS weight...] [AGGREGATE aggregate(SUM|MIN|MAX|COUNT@8.8.0)] "
     "[WITHSCORES]"},
    {"zintercard", "numkeys key... [LIMIT limit]"},
    {"zinterstore",
     "destination numkeys key#1... [WEIGHTS weight...] [AGGREGATE "
     "aggregate(SUM|MIN|MAX|COUNT@8.8.0)]"},
    {"zlexcount", "key min max"},
    {"zmpop", "numkeys key... where(MIN|MAX) [COUNT count]"},
    {"zmscore", "key member..."},
    {"zpopmax", "key [count]"},
    {"zpopmin", "key [count]"},
    {"zrandmember", "key [options(count [WITHSCORES])]"},
    {"zrange",
     "key start:string stop:string [sortby(BYSCORE|BYLEX)@6.2.0] [REV@6.2.0] [LIMIT limit(offset "
     "count)@6.2.0] [WITHSCORES]"},
    {"zrangebylex", "key min max [LIMIT limit(offset count)]"},
    {"zrangebyscore", "key min:double max:double [WITHSCORES@2.0.0] [LIMIT limit(offset count)]"},
    {"zrangestore", "dst src#1 min max [sortby(BYSCORE|BYLEX)] [REV] [LIMIT limit(offset count)]"},
    {"zrank", "key member [WITHSCORE]"},
    {"zrem", "key member..."},
    {"zremrangebylex", "key min max"},
    {"zremrangebyrank", "key start stop"},
    {"zremrangebyscore", "key min:double max:double"},
    {"zrevrange", "key start stop [WITHSCORES]"},
    {"zrevrangebylex", "key max min [LIMIT limit(offset count)]"},
    {"zrevrangebyscore", "key max:double min:double [WITHSCORES] [LIMIT limit(offset count)]"},
    {"zrevrank", "key member [WITHSCORE]"},
    {"zscan", "key cursor [MATCH pattern] [COUNT count] [NOSCORES]"},
    {"zscore", "key member"},
    {"zunion",
     "numkeys key... [WEIGHTS weight...] [AGGREGATE aggregate(SUM|MIN|MAX|COUNT@8.8.0)] "
     "[WITHSCORES]"},
    {"zunionstore",
     "destination numkeys key#1... [WEIGHTS weight...] [AGGREGATE "
     "aggregate(SUM|MIN|MAX|COUNT@8.8.0)]"},
};
static_assert(std::ranges::is_sorted(kSyntaxes, {}, &CommandSyntax::command));

// Names that tell a type; all others are strings.
struct TypeNames {
  std::string_view type;
  std::string_view names;  // each between spaces
};
constexpr TypeNames kTypes[] = {
    {"key",
     " key key1 key2 newkey source sourcekey src storedistkey storekey destination destkey dst "},
    {"integer",
     " bit bits client-id count cursor db decrement destination-db end entries-added "
     "entriesread frequency increment index index1 index2 len limit milliseconds min-match-len ms "
     "num-matches numfields numkeys numlocal numreplicas offset protover rank seconds slot start "
     "stop ttl version weight "},
    {"double", " height latitude longitude radius score timeout width "},
    {"pattern", " by-pattern get-pattern pattern "},
    {"unix-time", " unix-time-seconds unix-time-milliseconds "},
};

std::string_view TypeOf(std::string_view name) {
  const std::string word = " " + std::string(name) + " ";
  for (const TypeNames& entry : kTypes) {
    if (entry.names.find(word) != entry.names.npos) return entry.type;
  }
  return "string";
}

// "start:string" is "start" and "string"; the second is empty without a colon. One name has a colon
// itself, ip:port, and so always tells its type.
std::pair<std::string_view, std::string_view> SplitAtColon(std::string_view word) {
  size_t colon = word.rfind(':');
  if (colon == word.npos) return {word, ""};
  return {word.substr(0, colon), word.substr(colon + 1)};
}

bool IsToken(std::string_view word) {
  return !word.empty() && !(word.front() >= 'a' && word.front() <= 'z');
}

Argument PureToken(std::string_view word) {
  auto [token, name] = SplitAtColon(word);
  Argument argument;
  argument.name = name.empty() ? token : name;
  std::ranges::transform(argument.name, argument.name.begin(), ToLowerAscii);
  argument.type = "pure-token";
  argument.token = token;
  return argument;
}

Argument Value(std::string_view word) {
  auto [name, type] = SplitAtColon(word);
  Argument argument;
  argument.name = name;
  argument.type = type.empty() ? TypeOf(name) : type;
  if (argument.type == "key") argument.key_spec_index = 0;
  return argument;
}

// The lines are ours: one that cannot be read is a broken table (CHECK).
class Parser {
 public:
  explicit Parser(std::string_view text) : rest_(text) {}

  std::vector<Argument> All() {
    Argument all = Group();
    CHECK_MSG(rest_.empty(), "syntax not read: " + std::string(rest_));
    return std::move(all.arguments);
  }

 private:
  // What stands in parentheses, as far as the closing one.
  Argument Group() {
    Argument group;
    group.type = "block";
    do {
      if (!group.name.empty()) group.name += '_';
      group.arguments.push_back(Next());
      group.name += group.arguments.back().name;
      if (rest_.starts_with('|')) group.type = "oneof";
    } while (Take(" ") || Take("|"));
    return group;
  }

  Argument Next() {
    if (!Take("[")) return Required();
    Argument argument = Required();
    CHECK(Take("]"));
    argument.optional = true;
    if (Take("...")) {
      argument.multiple = true;
      argument.multiple_token = !argument.token.empty();
    }
    return argument;
  }

  Argument Required() {
    std::string_view word = Word();
    std::string_view token;
    if (IsToken(word)) {
      if (rest_.starts_with(" [") || !Take(" ")) return WithMarks(PureToken(word));
      token = word;
      word = Word();
    }
    Argument argument;
    if (Take("(")) {
      argument = Group();
      CHECK(Take(")"));
      if (!word.empty()) argument.name = word;
    } else {
      argument = Value(word);
    }
    argument.token = token;
    return WithMarks(std::move(argument));
  }

  Argument WithMarks(Argument argument) {
    if (Take("#")) argument.key_spec_index = Word().front() - '0';
    if (Take("...")) argument.multiple = true;
    if (Take("@")) argument.since = Until(" |)]");
    return argument;
  }

  std::string_view Word() { return Until(" |()[]#.@"); }

  std::string_view Until(std::string_view ends) {
    std::string_view text = rest_.substr(0, rest_.find_first_of(ends));
    rest_.remove_prefix(text.size());
    return text;
  }

  bool Take(std::string_view text) {
    if (!rest_.starts_with(text)) return false;
    rest_.remove_prefix(text.size());
    return true;
  }

  std::string_view rest_;
};

std::string Format(const Argument& argument);

// The argument without its token, its repetition and its brackets.
std::string FormatBody(const Argument& argument) {
  if (argument.type == "pure-token") return "";
  if (argument.arguments.empty()) return "<" + std::string(DisplayTextOf(argument.name)) + ">";
  const bool is_choice = argument.type == "oneof";
  std::string text;
  for (Argument member : argument.arguments) {
    if (is_choice) member.optional = false;
    if (!text.empty()) text += is_choice ? " | " : " ";
    text += Format(member);
  }
  return text;
}

std::string Format(const Argument& argument) {
  std::string text = FormatBody(argument);
  const bool is_choice = argument.type == "oneof";
  const bool repeats_body = argument.multiple && !argument.multiple_token;
  // The brackets of an optional choice delimit it, unless a token or dots stand inside them.
  const bool is_delimited = argument.optional && argument.token.empty() && !repeats_body;
  if (is_choice ? !is_delimited : repeats_body && argument.type == "block") text = "(" + text + ")";
  if (repeats_body) text += "...";
  if (!argument.token.empty()) {
    text = std::string(argument.token) + (text.empty() ? "" : " ") + text;
  }
  if (argument.optional) text = "[" + text + "]";
  if (argument.multiple_token) text += "...";
  return text;
}

}  // namespace

std::span<const CommandSyntax> CommandSyntaxes() { return kSyntaxes; }

std::vector<Argument> ArgumentsOf(std::string_view command) {
  auto syntax = std::ranges::lower_bound(kSyntaxes, command, {}, &CommandSyntax::command);
  if (syntax == std::end(kSyntaxes) || syntax->command != command) return {};
  return ParseSyntax(syntax->arguments);
}

std::vector<Argument> ParseSyntax(std::string_view syntax) {
  if (syntax.empty()) return {};
  return Parser(syntax).All();
}

std::string_view DisplayTextOf(std::string_view name) {
  constexpr std::pair<std::string_view, std::string_view> kTexts[] = {
      {"addr", "ip:port"},        {"by-pattern", "pattern"}, {"entriesread", "entries-read"},
      {"get-pattern", "pattern"}, {"laddr", "ip:port"},      {"old-format", "ip:port"},
      {"storedistkey", "key"},    {"storekey", "key"},
  };
  for (const auto& [other, text] : kTexts) {
    if (name == other) return text;
  }
  return name;
}

std::string Usage(std::string_view name, const std::vector<Argument>& arguments) {
  std::string text;
  for (const char c : name) {
    text += c == '|' ? ' ' : static_cast<char>(c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c);
  }
  for (const Argument& argument : arguments) text += " " + Format(argument);
  return text;
}

}  // namespace metastore::server
