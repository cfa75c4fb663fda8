// The reply of FT.SEARCH. The contents of each key are read only when it is their turn, so a long
// reply can be streamed.
#include <algorithm>
#include <cmath>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/dry_run.h"
#include "base/format.h"
#include "base/memory_budget.h"
#include "base/parse.h"
#include "commands/core/errors.h"
#include "features/json/document.h"
#include "features/search/replies.h"
#include "types/hash.h"

namespace metastore::search {
namespace {

using Contents = std::vector<std::pair<std::string_view, Result<std::optional<std::string>>>>;

void WriteContents(const Contents& contents, resp::Writer& reply) {
  reply.Map(contents.size());
  for (const auto& [name, value] : contents) {
    reply.Bulk(name);
    // A part of the reply may have been sent, so an error can only take the value's place.
    if (!value.ok()) {
      commands::WriteError(value.status(), reply);
    } else if (const std::optional<std::string>& text = *value) {
      reply.Bulk(*text);
    } else {
      reply.Null();
    }
  }
}

void WriteHashValue(const Definition& definition, const SearchOptions& options,
                    std::string_view identifier, std::string_view value, resp::Writer& reply) {
  const auto is_numeric = [identifier](const Field& field) {
    return field.type == FieldType::kNumeric && field.identifier == identifier;
  };
  double number = 0;
  // An integer keeps its digits, even those that a double would lose.
  const bool reprints = !options.keeps_values && RulesOf(options.rule_set).reprints_numbers &&
                        std::ranges::any_of(definition.fields, is_numeric) &&
                        value.find_first_not_of("-0123456789") != std::string_view::npos &&
                        ParseDouble(value, &number);
  if (reprints) {
    reply.Bulk(FormatDouble(number));
  } else {
    reply.Bulk(value);
  }
}

void WriteHash(const commands::ReadContext& ctx, const Definition& definition, const Match& match,
               const SearchOptions& options, resp::Writer& reply) {
  const Result<types::Hash> hash =
      types::Hash::Find(ctx.view(), 0, match.key, ctx.encoding_limits());
  std::vector<const Returned*> present;
  for (const Returned& returned : options.returned) {
    if (returned.probe ? !std::isnan(match.distances[*returned.probe])
                       : hash->ValueSize(returned.identifier).has_value()) {
      present.push_back(&returned);
    }
  }
  const auto write_present = [&] {
    std::string value;
    for (const Returned* returned : present) {
      reply.Bulk(returned->name);
      if (returned->probe) {
        reply.Bulk(NumberText(match.distances[*returned->probe]));
        continue;
      }
      CHECK(hash->Get(returned->identifier, &value));
      WriteHashValue(definition, options, returned->identifier, value, reply);
    }
  };
  if (!options.returns_all) {
    reply.Map(present.size());
    return write_present();
  }
  resp::WriteCounted(reply, resp::Aggregate::kMap, [&] {
    write_present();
    size_t pairs = present.size();
    hash->ForEach([&](std::string_view field, std::string_view value) {
      if (std::ranges::count(present, field, &Returned::name) > 0) return true;
      reply.Bulk(field);
      WriteHashValue(definition, options, field, value, reply);
      ++pairs;
      return true;
    });
    return pairs;
  });
}

void WriteJson(const engine::View& view, const Match& match, const SearchOptions& options,
               json::Work* work, resp::Writer& reply) {
  const std::optional<types::Record> record = types::Find(view, 0, match.key);
  CHECK(record.has_value());
  Contents contents;
  {
    const MemoryBudget::Temporaries temporaries;
    for (const Returned& returned : options.returned) {
      if (returned.probe && !std::isnan(match.distances[*returned.probe])) {
        contents.emplace_back(returned.name,
                              std::optional(NumberText(match.distances[*returned.probe])));
      }
      if (returned.probe || !returned.path) continue;
      const Status status = json::WithinLimits([&] {
        const json::Document document(view, record->payload(), work);
        bool is_null = false;
        auto text = TextAt(*returned.path, document.root(), options.dialect, &is_null);
        if (text)
          contents.emplace_back(returned.name,
                                is_null && options.keeps_values ? std::nullopt : std::move(text));
        return Status::Ok();
      });
      if (!status.ok()) contents.emplace_back(returned.name, status);
    }
  }
  WriteContents(contents, reply);
}

}  // namespace

std::string NumberText(double number, Digits digits) {
  constexpr double kWholeLimit = 1e18, kExponentLimit = 1e30;
  const bool is_whole = std::abs(number) < kWholeLimit && number == std::trunc(number);
  if (is_whole) return FormatInt64(static_cast<int64_t>(number));
  if (digits != Digits::kTwelve && std::abs(number) >= kWholeLimit) {
    return std::abs(number) < kExponentLimit ? fmt::format("{:.0f}", number) : FormatDouble(number);
  }
  if (std::isnan(number)) return "nan";
  return digits == Digits::kAll ? fmt::format("{}", number) : fmt::format("{:.12g}", number);
}

std::optional<std::string> TextAt(const json::Path& path, const json::Value& root, uint64_t dialect,
                                  bool* is_null) {
  const bool as_array = dialect >= kArrayDialect;
  std::optional<std::string> text;
  json::ForEachMatch(path, root, [&](const json::Value& match) {
    MemoryBudget::Hold(match.TextBytes());
    if (as_array) {
      if (text) {
        text->push_back(',');
      } else {
        text.emplace().push_back('[');
      }
      match.AppendText(&*text);
    } else {
      text = match.kind() == json::Kind::kString && !path.IsRoot() ? match.String() : match.Text();
      *is_null = match.kind() == json::Kind::kNull && !path.IsRoot();
    }
    return as_array;
  });
  if (text && as_array) text->push_back(']');
  return text;
}

void WriteResultMap(uint64_t total, const std::function<void()>& write_results,
                    resp::Writer& reply) {
  reply.Map(5);
  reply.SimpleString("attributes");
  reply.Array(0);
  reply.SimpleString("format");
  reply.SimpleString("STRING");
  reply.SimpleString("results");
  write_results();
  reply.SimpleString("total_results");
  reply.Integer(static_cast<int64_t>(total));
  reply.SimpleString("warning");
  reply.Array(0);
}

void WriteMatches(const commands::ReadContext& ctx, const Definition& definition,
                  const SearchOptions& options, const Matches& matches, resp::Writer& reply) {
  json::Work work(&ctx.view());
  work.set_rules(json::RulesOf(definition.rule_set));
  const auto write_contents = [&](const Match& match) {
    reply.Step();
    ctx.view().CountSteps(options.returned.size());
    UnlessMissed([&] {
      if (definition.source == Source::kHash) {
        WriteHash(ctx, definition, match, options, reply);
      } else {
        WriteJson(ctx.view(), match, options, &work, reply);
      }
    });
  };
  const size_t parts = 1 + (options.with_scores ? 1 : 0) + (options.with_content ? 1 : 0);
  const bool has_labels = reply.protocol() == 3;
  const auto label = [&](std::string_view name) {
    if (has_labels) reply.SimpleString(name);
  };
  const auto write_page = [&] {
    reply.Array(has_labels ? matches.page.size() : 1 + matches.page.size() * parts);
    if (!has_labels) reply.Integer(static_cast<int64_t>(matches.total));
    for (const Match& match : matches.page) {
      if (has_labels) reply.Map(parts + 1);
      label("id");
      reply.Bulk(match.key);
      if (options.with_scores) {
        label("score");
        reply.Double(match.score);
      }
      if (options.with_content) {
        label("extra_attributes");
        write_contents(match);
      }
      label("values");
      if (has_labels) reply.Array(0);
    }
  };
  if (has_labels) {
    WriteResultMap(matches.total, write_page, reply);
  } else {
    write_page();
  }
}

}  // namespace metastore::search
