#include "features/search/commands.h"

#include <algorithm>
#include <utility>

#include "commands/core/rows.h"
#include "engine/core/released_versions.h"
#include "engine/core/slot_states.h"
#include "features/search/access.h"
#include "features/search/aggregate/hybrid.h"
#include "features/search/arguments.h"
#include "features/search/background.h"
#include "features/search/index_trees.h"
#include "features/search/indexer.h"
#include "features/search/replies.h"
#include "features/search/temporary.h"
#include "machine/shards/shard_map.h"
#include "types/core/keyspace_rows.h"

namespace metastore::search {
namespace {

using commands::Args;
using commands::CommandSpec;
using commands::ReadContext;
using commands::WriteContext;

// Clients compare this text as a whole.
constexpr std::string_view kUnknownIndex = "Unknown index name";
// A constant of the state machine.
constexpr uint64_t kStepsPerDefinitionPart = 16;

Status MayUse(const commands::User* user, Args args, const Definition& definition,
              Access access = Access::kRead) {
  if (user == nullptr) return Status::Ok();
  const auto named = [&args](const CommandSpec& row) {
    return EqualsIgnoreCase(row.name, args[0]);
  };
  return CheckAccess(user, *std::ranges::find_if(Commands(), named), args, definition, access);
}

// After a change of the catalog, the Indexer parses all definitions again and counts nothing.
void ChargeReloading(const engine::View& view, const std::vector<Index>& indexes) {
  for (const Index& index : indexes) {
    view.CountSteps(index.definition.prefixes.size() * kStepsPerDefinitionPart);
    for (const Field& field : index.definition.fields) {
      view.CountSteps(kStepsPerDefinitionPart + field.identifier.size());
    }
  }
}

Status CheckRoomFor(const engine::View& view, const Index& added) {
  std::vector<Index> indexes = AllIndexes(view);
  if (indexes.size() >= kMaxIndexes) {
    return OverLimit("ERR there are already {} indexes, which is the limit", kMaxIndexes);
  }
  indexes.push_back(added);
  ChargeReloading(view, indexes);
  if (LargestOverlap(indexes) <= kMaxIndexesOfKey) return Status::Ok();
  return OverLimit("ERR at most {} indexes may cover the same key. Use a more specific PREFIX",
                   kMaxIndexesOfKey);
}

bool HasOtherShards(const engine::View& view) {
  if (engine::SlotStatesOf(view) == nullptr) return false;
  const std::optional<shards::ShardMap> map = shards::ReadShardMap(view);
  return map && std::ranges::any_of(map->shards, [&](const shards::Shard& shard) {
           return shard.id != map->own && shard.status != shards::ShardStatus::kRemoved;
         });
}

Status FtCreate(WriteContext& ctx, Args args, resp::Writer& reply) {
  if (ctx.db() != 0) return Refusal("Cannot create index on db != 0");
  if (HasOtherShards(ctx.txn())) {
    return Refusal("ERR secondary indexes work with one shard only, and this cluster has several");
  }
  const std::string_view name = args[1];
  if (name.size() > kMaxIndexNameBytes) {
    return OverLimit("ERR the name of an index is limited to {} bytes", kMaxIndexNameBytes);
  }
  if (ResolveIndex(ctx.txn(), name)) return Refusal("Index already exists");
  Result<Definition> definition =
      Definition::Parse(args.subspan(2), RuleSetForIndex(ctx.txn()),
                        ctx.Has(engine::kTemporaryIndexes), ctx.Has(engine::kWholeValues));
  if (!definition.ok()) return definition.status();
  {
    json::Work work(ctx.Has(engine::kFullBudget) ? &ctx.txn() : nullptr, UINT64_MAX);
    RETURN_IF_ERROR(CheckPaths(*definition, &work));
  }
  // The expiry of an index deletes its documents.
  RETURN_IF_ERROR(MayUse(ctx.user(), args, *definition,
                         definition->idle_s > 0 ? Access::kReadAndWrite : Access::kRead));
  Index index{std::string(name), std::move(*definition)};
  RETURN_IF_ERROR(CheckRoomFor(ctx.txn(), index));
  Indexer::Of(ctx.txn()).Create(std::move(index));
  ContinueBuild(ctx.txn(), {std::string(name)});
  reply.Ok();
  return Status::Ok();
}

// The index that `name` stands for, if the user may use it.
Result<Index> OpenIndex(const engine::View& view, const commands::User* user, Args args,
                        std::string_view name, Access access = Access::kRead) {
  std::optional<Index> index = ResolveIndex(view, name);
  if (!index) return commands::errors::Custom(kUnknownIndex);
  RETURN_IF_ERROR(MayUse(user, args, index->definition, access));
  return std::move(*index);
}

Status FtAlter(WriteContext& ctx, Args args, resp::Writer& reply) {
  engine::Txn& txn = ctx.txn();
  const Result<Index> index = OpenIndex(txn, ctx.user(), args, args[1]);
  if (!index.ok()) return index.status();
  Result<Definition> altered = index->definition.Altered(args.subspan(2), RuleSetForIndex(txn),
                                                         ctx.Has(engine::kWholeValues));
  if (!altered.ok()) return altered.status();
  {
    json::Work work(&txn, UINT64_MAX);
    RETURN_IF_ERROR(CheckPaths(*altered, &work));
  }
  ChargeReloading(txn, AllIndexes(txn));
  Indexer::Of(txn).Rebuild(*index, std::move(*altered));
  ContinueBuild(txn, {index->name});
  reply.Ok();
  return Status::Ok();
}

// Who changes an alias needs access to the index that it stands for.
Status MayChangeAlias(WriteContext& ctx, Args args) {
  if (!FindAlias(ctx.txn(), args[1])) return Refusal("Alias does not exist");
  return OpenIndex(ctx.txn(), ctx.user(), args, args[1]).status();
}

Status FtAliasUpdate(WriteContext& ctx, Args args, resp::Writer& reply) {
  engine::Txn& txn = ctx.txn();
  const Result<Index> index = OpenIndex(txn, ctx.user(), args, args[2]);
  if (!index.ok()) return index.status();
  if (args[1].size() > kMaxIndexNameBytes) {
    return OverLimit("ERR an alias is limited to {} bytes", kMaxIndexNameBytes);
  }
  if (FindIndex(txn, args[1])) return Refusal("ERR an index is named {} already", Quoted(args[1]));
  if (FindAlias(txn, args[1])) {
    RETURN_IF_ERROR(MayChangeAlias(ctx, args));
  } else if (AllAliases(txn).size() >= kMaxAliases) {
    return OverLimit("ERR there are already {} aliases, which is the limit", kMaxAliases);
  }
  SetAlias(txn, args[1], index->name);
  reply.Ok();
  return Status::Ok();
}

Status FtAliasAdd(WriteContext& ctx, Args args, resp::Writer& reply) {
  if (FindAlias(ctx.txn(), args[1])) return Refusal("Alias already exists");
  return FtAliasUpdate(ctx, args, reply);
}

Status FtAliasDel(WriteContext& ctx, Args args, resp::Writer& reply) {
  RETURN_IF_ERROR(MayChangeAlias(ctx, args));
  SetAlias(ctx.txn(), args[1], std::nullopt);
  reply.Ok();
  return Status::Ok();
}

Status DropIndex(WriteContext& ctx, Args args, bool deletes_documents, resp::Writer& reply) {
  engine::Txn& txn = ctx.txn();
  const Result<Index> index = OpenIndex(txn, ctx.user(), args, args[1],
                                        deletes_documents ? Access::kReadAndWrite : Access::kRead);
  if (!index.ok()) return index.status();
  if (ctx.Has(engine::kFullBudget)) ChargeReloading(txn, AllIndexes(txn));
  const std::optional<uint64_t> cursor = BuildCursor(txn, index->name);
  Indexer::Of(txn).Drop(*index, /*keeps_documents=*/deletes_documents);
  EraseAliasesOf(txn, index->name);
  if (deletes_documents) {
    ContinueDeletion(txn, {*index, types::PrefixOf(txn, 0), txn.last_revision(), cursor});
  }
  reply.Ok();
  return Status::Ok();
}

Status FtDropIndex(WriteContext& ctx, Args args, resp::Writer& reply) {
  Arguments options(args.subspan(2));
  const bool deletes_documents = options.Skip("DD");
  return options.empty() ? DropIndex(ctx, args, deletes_documents, reply) : options.Unknown();
}

// python3-redis 4 sends an empty word in place of KEEPDOCS.
Status FtDrop(WriteContext& ctx, Args args, resp::Writer& reply) {
  Arguments options(args.subspan(2));
  const bool keeps_documents = !options.Skip("") && options.Skip("KEEPDOCS");
  return options.empty() ? DropIndex(ctx, args, !keeps_documents, reply) : options.Unknown();
}

Result<Index> OpenForQuery(ReadContext& ctx, Args args) {
  std::optional<Index> index = ResolveIndex(ctx.view(), args[1]);
  if (!index) return Refusal("{} {}: no such index", kUnknownIndex, Quoted(args[1]));
  RETURN_IF_ERROR(MayUse(ctx.user(), args, index->definition));
  NoteQuery(*index);
  for (const std::string_view word : args) ctx.view().CountSteps(word.size());
  return std::move(*index);
}

// During a rebuild, the outgoing index answers the queries that need none of the added fields.
Result<Matches> Ask(ReadContext& ctx, const Index& index, const SearchRequest& request,
                    resp::Writer& reply) {
  std::optional<Index> outgoing = FindOutgoing(ctx.view(), index.name);
  FieldSet used = request.query.UsedFields();
  if (request.sort_by && !request.sort_by->is_distance) used.set(request.sort_by->field);
  if (outgoing && (used >> outgoing->definition.fields.size()).any()) outgoing.reset();
  if (outgoing && !IndexTrees(ctx.view(), *outgoing).CheckWhole().ok()) outgoing.reset();
  const Index& asked = outgoing ? *outgoing : index;
  RETURN_IF_ERROR(IndexTrees(ctx.view(), asked).CheckWhole());
  return FindMatches(ctx.view(), asked, request, [&reply] { reply.Step(); });
}

Status FtSearch(ReadContext& ctx, Args args, resp::Writer& reply) {
  const Result<Index> index = OpenForQuery(ctx, args);
  if (!index.ok()) return index.status();
  Result<SearchOptions> options =
      SearchOptions::Parse(args.subspan(2), index->definition, QueryOptions::For(ctx.view()));
  if (!options.ok()) return options.status();
  options->request.limits = SearchLimits::For(ctx.view());
  const Result<Matches> matches = Ask(ctx, *index, options->request, reply);
  if (!matches.ok()) return matches.status();
  if (matches->page.size() * options->returned.size() > kMaxReturnedValues) {
    return OverLimit("ERR RETURN is limited to {} values. Use a smaller LIMIT", kMaxReturnedValues);
  }
  WriteMatches(ctx, index->definition, *options, *matches, reply);
  return Status::Ok();
}

Status FtUnsupported(ReadContext& ctx, Args args, resp::Writer& /*reply*/) {
  if (ctx.Has(engine::kFullSearch)) return Refusal("ERR {} is not supported", args[0]);
  return Refusal(
      "ERR {} is not supported. Indexes have FT.CREATE, FT.SEARCH, FT.INFO, FT._LIST and "
      "FT.DROPINDEX",
      args[0]);
}

Status FtAggregate(ReadContext& ctx, Args args, resp::Writer& reply) {
  if (!ctx.Has(engine::kFullSearch)) return FtUnsupported(ctx, args, reply);
  const Result<Index> index = OpenForQuery(ctx, args);
  if (!index.ok()) return index.status();
  Result<Pipeline> pipeline = Pipeline::Parse(args.subspan(2), index->definition, ctx.view());
  if (!pipeline.ok()) return pipeline.status();
  Result<Matches> matches = Ask(ctx, *index, pipeline->request, reply);
  return matches.ok() ? pipeline->Run(ctx.view(), std::move(*matches), reply) : matches.status();
}

Status FtHybrid(ReadContext& ctx, Args args, resp::Writer& reply) {
  if (!ctx.Has(engine::kExactAggregates)) return FtUnsupported(ctx, args, reply);
  const Result<Index> index = OpenForQuery(ctx, args);
  if (!index.ok()) return index.status();
  const auto ask = [&](const SearchRequest& request) { return Ask(ctx, *index, request, reply); };
  return RunHybrid(args.subspan(2), index->definition, ctx.view(), ask, reply);
}

Status FtInfo(ReadContext& ctx, Args args, resp::Writer& reply) {
  const Result<Index> index = OpenIndex(ctx.view(), ctx.user(), args, args[1]);
  if (index.ok()) WriteInfo(ctx.view(), *index, reply);
  return index.status();
}

Status FtList(ReadContext& ctx, Args args, resp::Writer& reply) {
  std::vector<Index> indexes = AllIndexes(ctx.view());
  std::erase_if(indexes,
                [&](const Index& each) { return !MayUse(ctx.user(), args, each.definition).ok(); });
  reply.Set(indexes.size());
  for (const Index& index : indexes) reply.Bulk(index.name);
  return Status::Ok();
}

constexpr CommandSpec FtRow(commands::Signature signature, int arity, uint32_t flags,
                            commands::Handler handler, std::string_view complexity,
                            std::string_view summary) {
  return commands::RowMaker{commands::kAclSearch, "search"}(signature, arity, flags, handler, {},
                                                            "8.0.0", complexity, summary)
      .With(commands::Trait::kReadsByIndex)
      .Since(engine::kBoundedWork);
}

constexpr CommandSpec Refused(commands::Signature signature) {
  return FtRow(signature, -1, commands::kReadonly, FtUnsupported, "O(1)",
               "Not supported: returns an error.");
}

// What these names stand for in version 10.
constexpr CommandSpec kOldAggregate = Refused("ft.aggregate");
constexpr CommandSpec kOldAlter = Refused("ft.alter");
constexpr CommandSpec kOldAliasAdd = Refused("ft.aliasadd");
constexpr CommandSpec kOldAliasDel = Refused("ft.aliasdel");
constexpr CommandSpec kOldAliasUpdate = Refused("ft.aliasupdate");
// The same up to version 11.
constexpr CommandSpec kOldHybrid = Refused("ft.hybrid [argument...]");

constexpr CommandSpec kSearchCommands[] = {
    FtRow("ft.create name [ON source(HASH|JSON)] [PREFIX (count prefix...)] [SCORE score] "
          "[LANGUAGE language] [TEMPORARY seconds] [STOPWORDS (count [word...])] "
          "SCHEMA (field [AS alias] type(TAG|NUMERIC|TEXT|GEO|VECTOR) [option...])...",
          -5, commands::kWrite | commands::kDenyOom, FtCreate,
          "O(1), and O(N) in the background for N keys",
          "Creates an index of hashes or JSON documents.")
        .Sends(commands::StandbyForm::kIndex),
    FtRow(
        "ft.search name query [NOCONTENT] [VERBATIM] [WITHSCORES] [WITHOUTCOUNT] [RETURN (count "
        "[field...])] "
        "[INFIELDS (count [text-field...])] [GEOFILTER (geo-field longitude latitude radius unit)] "
        "[SORTBY (sort-field [order(ASC|DESC)])] [LIMIT (offset count)] "
        "[PARAMS (count [parameter...])] [DIALECT version]",
        -3, commands::kReadonly | commands::kLargeReply, FtSearch,
        "O(M log N) for M results, or for M matches of the most selective condition",
        "Returns the documents of an index that match a query."),
    FtRow("ft.info name", 2, commands::kReadonly, FtInfo, "O(log N)",
          "Returns the definition, size and progress of an index."),
    FtRow("ft._list", 1, commands::kReadonly, FtList, "O(N) for N indexes", "Lists the indexes."),
    FtRow("ft.dropindex name [DD]", -2, commands::kWrite, FtDropIndex,
          "O(1), and O(N) in the background for N documents",
          "Deletes an index and, with DD, its documents.")
        .Sends(commands::StandbyForm::kIndexDrop),
    FtRow("ft.drop name [KEEPDOCS]", -2, commands::kWrite, FtDrop,
          "O(1), and O(N) in the background for N documents",
          "Deletes an index and, without KEEPDOCS, its documents.")
        .Sends(commands::StandbyForm::kIndexDrop),
    FtRow("ft.aggregate name query [step...]", -3, commands::kReadonly | commands::kLargeReply,
          FtAggregate, "O(M log M) for M matches",
          "Loads, groups, sorts and computes values of the documents that match a query.")
        .Since(engine::kFullSearch)
        .Replaces(&kOldAggregate),
    FtRow("ft.hybrid name SEARCH query VSIM field vector [option...]", -7,
          commands::kReadonly | commands::kLargeReply, FtHybrid,
          "That of a text query and a vector query",
          "Fuses the rankings of a text query and a vector query.")
        .Since(engine::kExactAggregates)
        .Replaces(&kOldHybrid),
    FtRow("ft.alter name SCHEMA ADD (field [AS alias] type(TAG|NUMERIC|TEXT|GEO|VECTOR) "
          "[option...])...",
          -6, commands::kWrite | commands::kDenyOom, FtAlter,
          "O(1), and O(N) in the background for N keys", "Adds fields to an index.")
        .Sends(commands::StandbyForm::kIndex)
        .Since(engine::kFullSearch)
        .Replaces(&kOldAlter),
    FtRow("ft.aliasadd alias name", 3, commands::kWrite | commands::kDenyOom, FtAliasAdd,
          "O(N) for N aliases", "Gives an index another name.")
        .Sends(commands::StandbyForm::kIndex)
        .Since(engine::kFullSearch)
        .Replaces(&kOldAliasAdd),
    FtRow("ft.aliasupdate alias name", 3, commands::kWrite | commands::kDenyOom, FtAliasUpdate,
          "O(N) for N aliases", "Makes an alias, new or not, stand for an index.")
        .Sends(commands::StandbyForm::kIndex)
        .Since(engine::kFullSearch)
        .Replaces(&kOldAliasUpdate),
    FtRow("ft.aliasdel alias", 2, commands::kWrite, FtAliasDel, "O(1)", "Deletes an alias.")
        .Sends(commands::StandbyForm::kIndex)
        .Since(engine::kFullSearch)
        .Replaces(&kOldAliasDel),
    Refused("ft.config [argument...]"),
    Refused("ft.cursor [argument...]"),
    Refused("ft.dictadd [argument...]"),
    Refused("ft.dictdel [argument...]"),
    Refused("ft.dictdump [argument...]"),
    Refused("ft.explain [argument...]"),
    Refused("ft.explaincli [argument...]"),
    Refused("ft.profile [argument...]"),
    Refused("ft.spellcheck [argument...]"),
    Refused("ft.sugadd [argument...]"),
    Refused("ft.sugdel [argument...]"),
    Refused("ft.sugget [argument...]"),
    Refused("ft.suglen [argument...]"),
    Refused("ft.syndump [argument...]"),
    Refused("ft.synupdate [argument...]"),
    Refused("ft.tagvals [argument...]"),
};

}  // namespace

std::span<const CommandSpec> Commands() { return kSearchCommands; }

}  // namespace metastore::search
