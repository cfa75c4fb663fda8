// The sorted-set group; ranges and the combinations of several sorted sets stand in files of their
// own. Arguments and the key are looked at in Redis's order, because a client sees only the first
// of several mistakes.
#include <charconv>
#include <cmath>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/format.h"
#include "base/memory_budget.h"
#include "base/parse.h"
#include "commands/blocking.h"
#include "commands/core/collections.h"
#include "commands/core/errors.h"
#include "commands/core/integers.h"
#include "commands/core/notify.h"
#include "commands/core/rows.h"
#include "commands/sorted_set_handlers.h"

namespace metastore::commands {

using types::Direction;
using types::ScoredMember;
using types::SortedSet;
using types::WritableSortedSet;

Result<std::optional<SortedSet>> FindSortedSet(const engine::View& view, int db,
                                               std::string_view key) {
  return IfPresent(SortedSet::Find(view, db, key));
}

void StoreMembers(WriteContext& ctx, std::string_view key, std::vector<ScoredMember> members,
                  std::string_view event, resp::Writer& reply) {
  const size_t size = members.size();
  reply.Integer(static_cast<int64_t>(size));
  StoreNotice notice(ctx, key);
  types::StoreSortedSet(ctx.txn(), ctx.db(), key, std::move(members));
  notice.Tell(engine::kNotifyZset, event, size == 0);
}

namespace {

using Change = WritableSortedSet::Change;

Result<std::optional<SortedSet>> Find(ReadContext& ctx, std::string_view key) {
  return FindSortedSet(ctx.view(), ctx.db(), key);
}

// --- ZADD, ZINCRBY, ZREM -----------------------------------------------------------------------

struct AddOptions {
  bool nx = false, xx = false, gt = false, lt = false, ch = false, incr = false;
};

Status CheckAddOptions(const AddOptions& options, size_t pairs) {
  if (options.nx && options.xx) {
    return errors::Custom("ERR XX and NX options at the same time are not compatible");
  }
  if ((options.gt && options.nx) || (options.lt && options.nx) || (options.gt && options.lt)) {
    return errors::Custom("ERR GT, LT, and/or NX options at the same time are not compatible");
  }
  if (options.incr && pairs > 1) {
    return errors::Custom("ERR INCR option supports a single increment-element pair");
  }
  return Status::Ok();
}

// What becomes of one pair. `score` is none where an option forbids it.
struct Added {
  Change change = Change::kNone;
  std::optional<double> score;
};

Result<Added> AddOne(WritableSortedSet& set, std::string_view member, double score,
                     const AddOptions& options) {
  const std::optional<double> old = set.Score(member);
  if (old ? options.nx : options.xx) return Added();
  if (old && options.incr) {
    score += *old;
    if (std::isnan(score)) return errors::Custom("ERR resulting score is not a number (NaN)");
  }
  if (old && ((options.lt && score >= *old) || (options.gt && score <= *old))) return Added();
  return Added{set.Set(member, score, old), score};
}

Status Add(WriteContext& ctx, Args args, AddOptions options, resp::Writer& reply) {
  size_t i = 2;
  for (; i < args.size(); ++i) {
    if (EqualsIgnoreCase(args[i], "NX")) {
      options.nx = true;
    } else if (EqualsIgnoreCase(args[i], "XX")) {
      options.xx = true;
    } else if (EqualsIgnoreCase(args[i], "CH")) {
      options.ch = true;
    } else if (EqualsIgnoreCase(args[i], "INCR")) {
      options.incr = true;
    } else if (EqualsIgnoreCase(args[i], "GT")) {
      options.gt = true;
    } else if (EqualsIgnoreCase(args[i], "LT")) {
      options.lt = true;
    } else {
      break;
    }
  }
  const Args pairs = args.subspan(i);
  if (pairs.empty() || pairs.size() % 2 != 0) return Status(Code::kSyntax);
  RETURN_IF_ERROR(CheckAddOptions(options, pairs.size() / 2));
  std::vector<double> scores(pairs.size() / 2);
  for (size_t pair = 0; pair < scores.size(); ++pair) {
    if (!ParseDouble(pairs[2 * pair], &scores[pair])) return Status(Code::kNotFloat);
  }
  Result<WritableSortedSet> set = WritableSortedSet::Open(ctx.txn(), ctx.db(), args[1]);
  if (!set.ok()) return set.status();
  int64_t added = 0, changed = 0;
  std::optional<double> last;
  for (size_t pair = 0; pair < scores.size(); ++pair) {
    Result<Added> one = AddOne(*set, pairs[2 * pair + 1], scores[pair], options);
    if (!one.ok()) return one.status();  // the only pair: nothing has been written
    if (one->change == Change::kAdded) ++added;
    if (one->change == Change::kChanged) ++changed;
    last = one->score;
  }
  if (added + changed > 0) {
    set->Save();
    Notify(ctx, engine::kNotifyZset, options.incr ? "zincr" : "zadd", args[1]);
  }
  if (!options.incr) {
    reply.Integer(options.ch ? added + changed : added);
  } else if (last) {
    reply.Double(*last);
  } else {
    reply.Null();
  }
  return Status::Ok();
}

Status ZAdd(WriteContext& ctx, Args args, resp::Writer& reply) { return Add(ctx, args, {}, reply); }

Status ZIncrBy(WriteContext& ctx, Args args, resp::Writer& reply) {
  AddOptions options;
  options.incr = true;
  return Add(ctx, args, options, reply);
}

Status ZRem(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<WritableSortedSet> set = WritableSortedSet::Open(ctx.txn(), ctx.db(), args[1]);
  if (!set.ok()) return set.status();
  int64_t removed = 0;
  for (std::string_view member : args.subspan(2)) removed += set->Remove(member) ? 1 : 0;
  if (removed > 0) {
    set->Save();
    NotifyRemoval(ctx, engine::kNotifyZset, "zrem", args[1]);
  }
  reply.Integer(removed);
  return Status::Ok();
}

// --- one member --------------------------------------------------------------------------------

void Score(const std::optional<SortedSet>& set, std::string_view member, resp::Writer& reply) {
  const std::optional<double> score = set ? set->Score(member) : std::nullopt;
  score ? reply.Double(*score) : reply.Null();
}

Status ZCard(ReadContext& ctx, Args args, resp::Writer& reply) {
  Result<std::optional<SortedSet>> set = Find(ctx, args[1]);
  if (!set.ok()) return set.status();
  reply.Integer(*set ? static_cast<int64_t>((*set)->size()) : 0);
  return Status::Ok();
}

Status ZScore(ReadContext& ctx, Args args, resp::Writer& reply) {
  Result<std::optional<SortedSet>> set = Find(ctx, args[1]);
  if (!set.ok()) return set.status();
  Score(*set, args[2], reply);
  return Status::Ok();
}

Status ZMScore(ReadContext& ctx, Args args, resp::Writer& reply) {
  Result<std::optional<SortedSet>> set = Find(ctx, args[1]);
  if (!set.ok()) return set.status();
  reply.Array(args.size() - 2);
  for (std::string_view member : args.subspan(2)) Score(*set, member, reply);
  return Status::Ok();
}

Status Rank(ReadContext& ctx, Args args, Direction direction, std::string_view command,
            resp::Writer& reply) {
  if (args.size() > 4) return errors::WrongArity(command);
  const bool with_score = args.size() == 4;
  if (with_score && !EqualsIgnoreCase(args[3], "WITHSCORE")) return Status(Code::kSyntax);
  Result<std::optional<SortedSet>> set = Find(ctx, args[1]);
  if (!set.ok()) return set.status();
  const std::optional<uint64_t> rank = *set ? (*set)->Rank(args[2]) : std::nullopt;
  if (!rank) {
    with_score ? reply.NullArray() : reply.Null();
    return Status::Ok();
  }
  if (with_score) reply.Array(2);
  reply.Integer(
      static_cast<int64_t>(direction == Direction::kForward ? *rank : (*set)->size() - 1 - *rank));
  if (with_score) Score(*set, args[2], reply);
  return Status::Ok();
}

// --- ZPOPMIN and its like ----------------------------------------------------------------------

std::vector<ScoredMember> PopMembers(WriteContext& ctx, std::string_view key, Direction direction,
                                     uint64_t count) {
  std::vector<ScoredMember> popped = types::PopMembers(ctx.txn(), ctx.db(), key, direction, count);
  NotifyRemoval(ctx, engine::kNotifyZset, direction == Direction::kForward ? "zpopmin" : "zpopmax",
                key);
  return popped;
}

void ShowMembers(const std::vector<ScoredMember>& members, bool nested, resp::Writer& reply) {
  for (const ScoredMember& one : members) {
    if (nested) reply.Array(2);
    reply.Bulk(one.member);
    reply.Double(one.score);
  }
}

// The first of the keys that is there; kNotFound. A key of another type before it is an error.
Result<std::string_view> FirstOf(WriteContext& ctx, Args keys) {
  for (std::string_view key : keys) {
    Result<std::optional<SortedSet>> set = FindSortedSet(ctx.txn(), ctx.db(), key);
    if (!set.ok()) return set.status();
    if (*set) return key;
  }
  return Status(Code::kNotFound);
}

Status Pop(WriteContext& ctx, Args args, Direction direction, resp::Writer& reply) {
  if (args.size() > 3) return Status(Code::kSyntax);
  uint64_t count = 1;
  if (args.size() == 3) {
    Result<uint64_t> parsed =
        ParseAtLeast(args[2], 0, "ERR value is out of range, must be positive");
    if (!parsed.ok()) return parsed.status();
    count = *parsed;
  }
  Result<std::optional<SortedSet>> set = FindSortedSet(ctx.txn(), ctx.db(), args[1]);
  if (!set.ok()) return set.status();
  std::vector<ScoredMember> popped;
  if (*set && count > 0) popped = PopMembers(ctx, args[1], direction, count);
  const bool nested = reply.protocol() == 3 && args.size() == 3;
  reply.Array(nested ? popped.size() : 2 * popped.size());
  ShowMembers(popped, nested, reply);
  return Status::Ok();
}

// Acts at once: nothing to pop is what a timeout would reply.
Status BlockingPop(WriteContext& ctx, Args args, Direction direction, resp::Writer& reply) {
  RETURN_IF_ERROR(ParseTimeout(args.back(), ctx.txn().machine_version()).status());
  Result<std::string_view> key = FirstOf(ctx, args.subspan(1, args.size() - 2));
  if (key.code() == Code::kNotFound) {
    reply.NullArray();
    return Status::Ok();
  }
  if (!key.ok()) return key.status();
  const std::vector<ScoredMember> popped = PopMembers(ctx, *key, direction, 1);
  reply.Array(3);
  reply.Bulk(*key);
  ShowMembers(popped, false, reply);
  return Status::Ok();
}

Status ZMPop(WriteContext& ctx, Args args, bool blocking, resp::Writer& reply) {
  Result<MultiplePop> pop = ParseMultiplePop(args.subspan(blocking ? 2 : 1), "MIN", "MAX");
  if (!pop.ok()) return pop.status();
  if (blocking) RETURN_IF_ERROR(ParseTimeout(args[1], ctx.txn().machine_version()).status());
  Result<std::string_view> key = FirstOf(ctx, pop->keys);
  if (key.code() == Code::kNotFound) {
    reply.NullArray();
    return Status::Ok();
  }
  if (!key.ok()) return key.status();
  const Direction direction = pop->from_back ? Direction::kBackward : Direction::kForward;
  const std::vector<ScoredMember> popped = PopMembers(ctx, *key, direction, pop->count);
  reply.Array(2);
  reply.Bulk(*key);
  reply.Array(popped.size());
  ShowMembers(popped, true, reply);
  return Status::Ok();
}

// --- ZRANDMEMBER, ZSCAN ------------------------------------------------------------------------

Status OneRandomMember(ReadContext& ctx, std::string_view key, resp::Writer& reply) {
  Result<std::optional<SortedSet>> set = Find(ctx, key);
  if (!set.ok()) return set.status();
  if (!*set) {
    reply.Null();
    return Status::Ok();
  }
  (*set)->PickAny(1, ctx.random(), [&](std::string_view member, double) {
    reply.Bulk(member);
    return true;
  });
  return Status::Ok();
}

Status ZRandMember(ReadContext& ctx, Args args, resp::Writer& reply) {
  if (args.size() == 2) return OneRandomMember(ctx, args[1], reply);
  const Result<RandomDraw> draw = ParseRandomDraw(args, "WITHSCORES");
  if (!draw.ok()) return draw.status();
  Result<std::optional<SortedSet>> set = Find(ctx, args[1]);
  if (!set.ok()) return set.status();
  const auto pick = [&](uint64_t count, bool distinct, const auto& show) {
    distinct ? (*set)->PickDistinct(count, ctx.random(), show)
             : (*set)->PickAny(count, ctx.random(), show);
  };
  return ReplyRandomDraw<double>(ctx, *draw, set->has_value(), "members", reply, pick);
}

// Of ZSCAN alone: what is not in its compact form Redis shows with 17 digits, 0.10000000000000001.
std::string ScannedScore(double score, bool compact) {
  if (compact) return FormatDouble(score);
  char digits[kMaxDoubleChars];
  const std::to_chars_result end =
      std::to_chars(digits, digits + sizeof digits, score, std::chars_format::general, 17);
  CHECK(end.ec == std::errc());
  return std::string(digits, end.ptr);
}

Status ZScan(ReadContext& ctx, Args args, resp::Writer& reply) {
  const auto scan = [&](const SortedSet& set, uint64_t cursor, ScanOptions& options,
                        ScanPage& page) {
    const std::string_view encoding = types::SortedSetEncoding(set.header(), ctx.encoding_limits());
    const bool compact = encoding == "listpack";
    const auto visit = [&](std::string_view member, double score) {
      if (!options.Match(ctx.view(), member)) return true;
      page.Hold(member);
      if (!options.novalues) page.elements.push_back(ScannedScore(score, compact));
      return true;
    };
    if (!set.header().spread() || !IsScannedWhole(ctx, encoding)) {
      return set.Scan(cursor, options.count, visit);
    }
    set.ForEach(visit);
    return uint64_t{0};
  };
  const ScanExtra extra = ctx.Has(engine::kCurrentRedis) ? ScanExtra::kNoscores : ScanExtra::kNone;
  return ScanCollection(ctx, args, extra, Find, scan, reply);
}

// --- the table ---------------------------------------------------------------------------------

constexpr std::string_view kLogarithmic = "O(log(N))";
constexpr std::string_view kPerMember = "O(log(N)) for each member given.";
constexpr std::string_view kRange = "O(log(N)+M) for M members returned.";
constexpr std::string_view kRemovals = "O(log(N)+M) for M members removed.";
constexpr std::string_view kAllSets = "O(N) in the sizes of all sources, sorted: O(M*log(M)).";
constexpr std::string_view kSmallest = "O(N*K) in the smallest of K sources, sorted: O(M*log(M)).";

constexpr Blocking kPopsMember{types::Type::kZset, -1};
constexpr Blocking kPopsMembers{types::Type::kZset, 1};

constexpr RowMaker Row{kAclSortedSet, "sorted-set"};

constexpr CommandSpec CountedRow(Signature signature, int arity, uint32_t flags, Handler handler,
                                 KeySpec keys, std::string_view since, std::string_view complexity,
                                 std::string_view summary) {
  return Row(signature, arity, flags | kMovableKeys, handler, keys, since, complexity, summary);
}

constexpr CommandSpec StoreRow(Signature signature, Handler handler, std::string_view since,
                               std::string_view complexity, std::string_view summary) {
  return Row(signature, -4, kWrite | kDenyOom | kMovableKeys, handler, kStores,
             CountedKeys(2, KeyAccess::kRO, kKeyAccess), since, complexity, summary);
}

constexpr CommandSpec kTable[] = {
    Row("zadd key [condition(NX|XX)@3.0.2] [comparison(GT|LT)@6.2.0] [CH:change@3.0.2] "
        "[INCR:increment@3.0.2] data(score member)...",
        -4, kWrite | kDenyOom | kFast, ZAdd, kUpdates, "1.2.0", kPerMember,
        "Sets the scores of sorted-set members, adding those that are new.")
        .Sends(StandbyForm::kElements),
    Row("zincrby key increment member", 4, kWrite | kDenyOom | kFast, ZIncrBy, kChanges, "1.2.0",
        kLogarithmic, "Adds a number to a member's score; a missing member counts as 0.")
        .Sends(StandbyForm::kElements),
    Row("zrem key member...", -3, kWrite | kFast, ZRem, kDeletes, "1.2.0", kPerMember,
        "Deletes sorted-set members; deleting the last member deletes the key.")
        .Sends(StandbyForm::kUnchanged),
    Row("zscore key member", 3, kReadonly | kFast, ZScore, kReads, "1.2.0", "O(1)",
        "Reads one member's score."),
    Row("zmscore key member...", -3, kReadonly | kFast, ZMScore, kReads, "6.2.0",
        "O(1) for each member given.", "Works like ZSCORE for several members."),
    Row("zcard key", 2, kReadonly | kFast, ZCard, kLooks, "1.2.0", "O(1)",
        "Counts a sorted set's members."),
    Row("zcount key min:double max:double", 4, kReadonly | kFast, Bind<CountRange, By::kScore>(),
        kReads, "2.0.0", kLogarithmic, "Counts the sorted-set members between two scores."),
    Row("zlexcount key min max", 4, kReadonly | kFast, Bind<CountRange, By::kLex>(), kReads,
        "2.8.9", kLogarithmic, "Counts the sorted-set members between two strings, in byte order."),
    Row("zrank key member [WITHSCORE]", -3, kReadonly | kFast,
        Bind<Rank, Direction::kForward, Name("zrank")>(), kReads, "2.0.0", kLogarithmic,
        "Returns a member's rank, where the lowest score has rank 0."),
    Row("zrevrank key member [WITHSCORE]", -3, kReadonly | kFast,
        Bind<Rank, Direction::kBackward, Name("zrevrank")>(), kReads, "2.0.0", kLogarithmic,
        "Returns a member's rank, where the highest score has rank 0."),
    Row("zrange key start:string stop:string [sortby(BYSCORE|BYLEX)@6.2.0] [REV@6.2.0] [LIMIT "
        "limit(offset count)@6.2.0] [WITHSCORES]",
        -4, kReadonly | kLargeReply, ZRange, kReads, "1.2.0", kRange,
        "Reads the sorted-set members between two ranks, scores or strings."),
    Row("zrangestore dst src#1 min max [sortby(BYSCORE|BYLEX)] [REV] [LIMIT limit(offset count)]",
        -5, kWrite | kDenyOom, ZRangeStore, kStores, kReadsSecond, "6.2.0",
        "O(log(N)+M) for M members stored.",
        "Stores the result of ZRANGE under a destination key."),
    Row("zrangebyscore key min:double max:double [WITHSCORES@2.0.0] [LIMIT limit(offset count)]",
        -4, kReadonly | kLargeReply, Bind<ShowRange, By::kScore, Direction::kForward>(), kReads,
        "1.0.5", kRange, "Reads the sorted-set members between two scores, lowest first."),
    Row("zrevrangebyscore key max:double min:double [WITHSCORES] [LIMIT limit(offset count)]", -4,
        kReadonly | kLargeReply, Bind<ShowRange, By::kScore, Direction::kBackward>(), kReads,
        "2.2.0", kRange, "Reads the sorted-set members between two scores, highest first."),
    Row("zrangebylex key min max [LIMIT limit(offset count)]", -4, kReadonly | kLargeReply,
        Bind<ShowRange, By::kLex, Direction::kForward>(), kReads, "2.8.9", kRange,
        "Reads the sorted-set members between two strings, in byte order."),
    Row("zrevrangebylex key max min [LIMIT limit(offset count)]", -4, kReadonly | kLargeReply,
        Bind<ShowRange, By::kLex, Direction::kBackward>(), kReads, "2.8.9", kRange,
        "Reads the sorted-set members between two strings, in descending byte order."),
    Row("zrevrange key start stop [WITHSCORES]", -4, kReadonly | kLargeReply,
        Bind<ShowRange, By::kRank, Direction::kBackward>(), kReads, "1.2.0", kRange,
        "Reads the sorted-set members between two ranks, highest score first."),
    Row("zremrangebyrank key start stop", 4, kWrite,
        Bind<RemoveRange, By::kRank, Name("zremrangebyrank")>(), kDeletes, "2.0.0", kRemovals,
        "Deletes the sorted-set members between two ranks.")
        .Sends(StandbyForm::kUnchanged),
    Row("zremrangebyscore key min:double max:double", 4, kWrite,
        Bind<RemoveRange, By::kScore, Name("zremrangebyscore")>(), kDeletes, "1.2.0", kRemovals,
        "Deletes the sorted-set members between two scores.")
        .Sends(StandbyForm::kElements),
    Row("zremrangebylex key min max", 4, kWrite,
        Bind<RemoveRange, By::kLex, Name("zremrangebylex")>(), kDeletes, "2.8.9", kRemovals,
        "Deletes the sorted-set members between two strings, in byte order.")
        .Sends(StandbyForm::kElements),
    Row("zpopmin key [count]", -2, kWrite | kFast, Bind<Pop, Direction::kForward>(), kPops, "5.0.0",
        kRemovals, "Pops a sorted set's lowest-scored members.")
        .With(Trait::kTakesCount)
        .Sends(StandbyForm::kUnchanged),
    Row("zpopmax key [count]", -2, kWrite | kFast, Bind<Pop, Direction::kBackward>(), kPops,
        "5.0.0", kRemovals, "Pops a sorted set's highest-scored members.")
        .With(Trait::kTakesCount)
        .Sends(StandbyForm::kUnchanged),
    CountedRow("zmpop numkeys key... where(MIN|MAX) [COUNT count]", -4, kWrite,
               Bind<ZMPop, /*blocking=*/false>(),
               CountedKeys(1, KeyAccess::kRW, kKeyAccess | kKeyDelete), "7.0.0", kRemovals,
               "Pops the lowest- or highest-scored members of the first non-empty sorted set.")
        .Sends(StandbyForm::kPop),
    Row("bzpopmin key... timeout", -3, kWrite | kBlocking | kFast,
        Bind<BlockingPop, Direction::kForward>(),
        {kAllButLast, KeyAccess::kRW, kKeyAccess | kKeyDelete}, "5.0.0", kLogarithmic,
        "Pops the lowest-scored member of the first non-empty sorted set, blocking until there is "
        "one or the timeout expires.")
        .Blocks(&kPopsMember)
        .Sends(StandbyForm::kPop),
    Row("bzpopmax key... timeout", -3, kWrite | kBlocking | kFast,
        Bind<BlockingPop, Direction::kBackward>(),
        {kAllButLast, KeyAccess::kRW, kKeyAccess | kKeyDelete}, "5.0.0", kLogarithmic,
        "Pops the highest-scored member of the first non-empty sorted set, blocking until there is "
        "one or the timeout expires.")
        .Blocks(&kPopsMember)
        .Sends(StandbyForm::kPop),
    CountedRow(
        "bzmpop timeout numkeys key... where(MIN|MAX) [COUNT count]", -5, kWrite | kBlocking,
        Bind<ZMPop, /*blocking=*/true>(), CountedKeys(2, KeyAccess::kRW, kKeyAccess | kKeyDelete),
        "7.0.0", kRemovals,
        "Works like ZMPOP, but blocks until a sorted set has a member or the timeout expires.")
        .Blocks(&kPopsMembers)
        .Sends(StandbyForm::kPop),
    CountedRow("zunion numkeys key... [WEIGHTS weight...] [AGGREGATE "
               "aggregate(SUM|MIN|MAX|COUNT@8.8.0)] [WITHSCORES]",
               -3, kReadonly, Bind<ShowCombination, Algebra::kUnion, Name("zunion")>(),
               CountedKeys(1, KeyAccess::kRO, kKeyAccess), "6.2.0", kAllSets,
               "Returns the members that are in at least one of the given sorted sets, combining "
               "their scores."),
    CountedRow("zinter numkeys key... [WEIGHTS weight...] [AGGREGATE "
               "aggregate(SUM|MIN|MAX|COUNT@8.8.0)] [WITHSCORES]",
               -3, kReadonly, Bind<ShowCombination, Algebra::kInter, Name("zinter")>(),
               CountedKeys(1, KeyAccess::kRO, kKeyAccess), "6.2.0", kSmallest,
               "Returns the members common to all given sorted sets, combining their scores."),
    CountedRow("zdiff numkeys key... [WITHSCORES]", -3, kReadonly,
               Bind<ShowCombination, Algebra::kDiff, Name("zdiff")>(),
               CountedKeys(1, KeyAccess::kRO, kKeyAccess), "6.2.0", kAllSets,
               "Returns the members of the first sorted set that are in none of the others."),
    StoreRow("zunionstore destination numkeys key#1... [WEIGHTS weight...] [AGGREGATE "
             "aggregate(SUM|MIN|MAX|COUNT@8.8.0)]",
             Bind<StoreCombination, Algebra::kUnion, Name("zunionstore")>(), "2.0.0", kAllSets,
             "Stores the result of ZUNION under a destination key."),
    StoreRow("zinterstore destination numkeys key#1... [WEIGHTS weight...] [AGGREGATE "
             "aggregate(SUM|MIN|MAX|COUNT@8.8.0)]",
             Bind<StoreCombination, Algebra::kInter, Name("zinterstore")>(), "2.0.0", kSmallest,
             "Stores the result of ZINTER under a destination key."),
    StoreRow("zdiffstore destination numkeys key#1...",
             Bind<StoreCombination, Algebra::kDiff, Name("zdiffstore")>(), "6.2.0", kAllSets,
             "Stores the result of ZDIFF under a destination key."),
    CountedRow("zintercard numkeys key... [LIMIT limit]", -3, kReadonly, ZInterCard,
               CountedKeys(1, KeyAccess::kRO, kKeyAccess), "7.0.0",
               "O(N*K) in the smallest of K sources.",
               "Counts the members common to all given sorted sets, up to an optional limit."),
    Row("zrandmember key [options(count [WITHSCORES])]", -2, kReadonly | kLargeReply, ZRandMember,
        kReads, "6.2.0", "O(M*log(N)) for M members returned.",
        "Picks sorted-set members at random, optionally with their scores.")
        .Tips("nondeterministic_output"),
    Row("zscan key cursor [MATCH pattern] [COUNT count] [NOSCORES]", -3, kReadonly, ZScan, kReads,
        "2.8.0", "O(1) for every call, O(N) for a whole iteration.",
        "Reads a sorted set in batches, using a cursor.")
        .Tips("nondeterministic_output")};

}  // namespace

std::span<const CommandSpec> SortedSetCommands() { return kTable; }

}  // namespace metastore::commands
