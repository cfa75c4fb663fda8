// Runs a Pipeline and writes its reply.
#include <cmath>
#include <utility>

#include "base/dry_run.h"
#include "base/memory_budget.h"
#include "base/unwind.h"
#include "features/search/aggregate/pipeline.h"
#include "features/search/replies.h"

namespace metastore::search {
namespace {

constexpr uint64_t kStepsPerPause = 64;

class Collector final : public Stage {
 public:
  Status Push(Row row) override {
    MemoryBudget::Hold(row.bytes());
    rows.push_back(std::move(row));
    return Status::Ok();
  }

  std::vector<Row> rows;
};

void WriteCell(const Cell& cell, Digits digits, resp::Writer& reply) {
  if (const auto* list = std::get_if<std::vector<std::string>>(&cell)) {
    reply.Array(list->size());
    for (const std::string& element : *list) reply.Bulk(element);
  } else {
    if (cell == Cell() || (StyleOf(cell) && StyleOf(cell)->shows_null)) {
      reply.Null();
    } else {
      reply.Bulk(Shown(cell, digits));
    }
  }
}

void WriteRows(const Pipeline& pipeline, uint64_t total, std::vector<Row>& rows,
               resp::Writer& reply) {
  if (reply.protocol() == 2) {
    reply.Array(1 + rows.size());
    reply.Integer(static_cast<int64_t>(total));
    for (Row& row : rows) pipeline.WriteRow(row, reply);
    return;
  }
  const auto write_results = [&] {
    reply.Array(rows.size());
    for (Row& row : rows) {
      reply.Map(2);
      reply.SimpleString("extra_attributes");
      pipeline.WriteRow(row, reply);
      reply.SimpleString("values");
      reply.Array(0);
    }
  };
  WriteResultMap(total, write_results, reply);
}

}  // namespace

void Pipeline::WriteRow(Row& row, resp::Writer& reply) const {
  std::vector<size_t> shown;
  for (size_t i = 0; i < columns.size(); ++i) {
    if (i < group_columns || (row.cells[i] != Cell() && !hidden.contains(i))) shown.push_back(i);
  }
  std::erase_if(row.others,
                [&](const auto& other) { return std::ranges::count(columns, other.first) > 0; });
  reply.Map(shown.size() + row.others.size());
  for (const size_t i : shown) {
    reply.Bulk(columns[i]);
    WriteCell(row.cells[i], digits, reply);
  }
  for (const auto& [name, value] : row.others) {
    reply.Bulk(name);
    reply.Bulk(value);
  }
}

Result<std::vector<Row>> Pipeline::Feed(const engine::View& view, size_t count,
                                        const std::function<Row(size_t)>& next,
                                        resp::Writer& reply) {
  uint64_t steps = 0, paused_at = 0;
  const Pace pace = [&](uint64_t taken) {
    view.CountSteps(taken);
    if ((steps += taken) > request.limits.steps) throw unwind::LimitReached();
    for (; paused_at + kStepsPerPause <= steps; paused_at += kStepsPerPause) reply.Step();
  };
  Collector results;
  for (size_t i = 0; i < stages.size(); ++i) {
    stages[i]->Connect(i + 1 < stages.size() ? stages[i + 1].get() : &results, &pace);
  }
  try {
    for (size_t i = 0; i < count; ++i) {
      Stage& first = stages.empty() ? results : *stages[0];
      const Status pushed = UnlessMissed([&] { return first.Push(next(i)); });
      // A dry run goes on, so that the keys of all rows are read from the disk at once.
      if (!pushed.ok() && !DryRun::active()) return pushed;
    }
    for (const std::unique_ptr<Stage>& stage : stages) RETURN_IF_ERROR(stage->Finish());
  } catch (const unwind::LimitReached&) {
    return OverLimit(
        "ERR FT.AGGREGATE would take more than {} steps. Add a more selective condition",
        request.limits.steps);
  }
  return std::move(results.rows);
}

Status Pipeline::Run(const engine::View& view, Matches matches, resp::Writer& reply) {
  if (matches.total > matches.page.size() && matches.page.size() == request.limits.candidates) {
    return OverLimit("ERR FT.AGGREGATE is limited to {} matches. Add a more selective condition",
                     request.limits.candidates);
  }
  const auto row_of = [&](size_t number) {
    Match& match = matches.page[number];
    Row row{std::move(match.key)};
    for (size_t i = 0; i < request.query.probes.size(); ++i) {
      if (request.query.probes[i].name.empty()) continue;
      if (std::isnan(match.distances[i])) {
        row.cells.emplace_back();
      } else {
        row.cells.emplace_back(match.distances[i]);
      }
    }
    if (request.needs_scores) row.cells.emplace_back(match.score);
    return row;
  };
  Result<std::vector<Row>> rows = Feed(view, matches.page.size(), row_of, reply);
  if (!rows.ok()) return rows.status();
  // The cursor 0 means that no rows are left.
  if (has_cursor) reply.Array(2);
  WriteRows(*this, counts_all ? CountAll(matches.total) : rows->size(), *rows, reply);
  if (has_cursor) reply.Integer(0);
  return Status::Ok();
}

}  // namespace metastore::search
