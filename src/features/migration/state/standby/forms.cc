#include "features/migration/state/standby/forms.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/parse.h"

namespace metastore::standby {
namespace {

// Commands that combine keys are sent by their result: their cost grows with it anyway, and a
// standby would take a source that has expired for a live one.
constexpr std::pair<Form, std::string_view> kForms[] = {
    {Form::kUnchanged,
     "append bitfield decr decrby del flushall "
     "flushdb geoadd hdel hmset hset incr incrby linsert lmove lpop lpush lpushx lset ltrim "
     "move mset pfadd rename renamenx rpop rpoplpush rpush rpushx sadd setbit setrange smove srem "
     "swapdb unlink xack xdel xgroup xsetid zadd zincrby zpopmax zpopmin zrem zremrangebylex "
     "zremrangebyrank zremrangebyscore"},
    {Form::kMessage, "publish spublish"},
    {Form::kNothing,
     "acl eval evalsha fcall ft.aliasadd ft.aliasdel ft.aliasupdate ft.alter ft.create iflock "
     "ifrev lock migrate once raiserev script"},
    {Form::kKeys,
     "bitop copy delex delifeq ft.drop ft.dropindex georadius georadiusbymember geosearchstore "
     "getdel getset incrbyfloat increx json.replace msetex msetnx pfdebug pfmerge psetex restore "
     "restore-asking sdiffstore setex setnx sinterstore sort sunionstore zdiffstore "
     "zinterstore zrangestore zunionstore"},
    {Form::kDeadlines, "expire expireat getex persist pexpire pexpireat"},
    {Form::kElements,
     "hexpire hexpireat hgetdel hgetex hincrby hincrbyfloat hpersist hpexpire hpexpireat hsetex "
     "hsetnx xackdel xadd xautoclaim xclaim xdelex xreadgroup xtrim"},
    {Form::kLibraries, "function import"},
    {Form::kJson,
     "json.arrappend json.arrinsert json.arrpop json.arrtrim json.clear json.del json.forget "
     "json.merge json.mset json.numincrby json.nummultby json.numpowby json.set json.strappend "
     "json.toggle"},
    {Form::kSet, "set"},
    {Form::kListRemove, "lrem"},
    {Form::kFilter, "bf.add bf.insert bf.loadchunk bf.madd bf.reserve"},
    {Form::kProducers, "xcfgset xidmprecord"},
    {Form::kRelease, "xnack"},
    {Form::kSetPop, "spop"},
    {Form::kPop, "blmpop blpop brpop bzmpop bzpopmax bzpopmin lmpop zmpop"},
    {Form::kMove, "blmove brpoplpush"},
    {Form::kRestart, "cluster"},
};

}  // namespace

std::optional<Form> FormOf(std::string_view name) {
  for (const auto& [form, names] : kForms) {
    if (std::ranges::count(SplitAtAny(std::string(names), " "), name) > 0) return form;
  }
  return std::nullopt;
}

}  // namespace metastore::standby
