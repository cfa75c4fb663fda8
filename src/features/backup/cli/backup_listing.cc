#include "features/backup/cli/backup_listing.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <vector>

#include "base/glob.h"
#include "features/backup/cli/replay.h"
#include "features/backup/cli/restore.h"
#include "features/backup/node/log_cursor.h"
#include "features/backup/node/repository.h"
#include "machine/presence/items.h"
#include "machine/proposal.h"
#include "machine/shards/items.h"

namespace metastore::backup {
namespace {

using replica::ItemKind;

constexpr size_t kMaxShownArguments = 8;
constexpr char kNoArchive[] =
    "there is no archived log; give the backup-dir of a node that runs with log-archive yes";
constexpr std::string_view kInternal = "(internal)";

// Quoted only where that is needed.
std::string Show(std::string_view argument) {
  const std::string quoted = engine::Printable(argument);
  const bool is_plain = !argument.empty() && argument.find(' ') == std::string_view::npos &&
                        quoted == '"' + std::string(argument) + '"';
  return is_plain ? std::string(argument) : quoted;
}

// `at` has both a time and a position.
bool HasReached(const LogPoint& at, const LogPoint& bound) {
  if (bound.time_ms) return at.time_ms >= bound.time_ms;
  return std::tie(at.index, at.command) >= std::tie(bound.index, bound.command);
}

raft::Index FirstIndex(const Catalog& catalog, const std::optional<LogPoint>& since) {
  raft::Index first = catalog.segments.front().first;
  if (!since) return first;
  if (!since->time_ms) return std::max(first, since->index);
  for (const Segment& segment : catalog.segments) {
    if (segment.end_ms >= *since->time_ms) break;
    first = std::max(first, segment.last + 1);
  }
  return first;
}

// What the listing shows in place of a command.
std::string_view LabelOf(ItemKind kind) {
  if (kind == ItemKind::kTransaction) return "MULTI";
  if (kind == ItemKind::kExpire || kind == ItemKind::kExpireFields) return "(expiry)";
  if (kind == ItemKind::kEvict) return "(eviction)";
  if (kind == ItemKind::kFollow) return "(live-import)";
  if (kind == ItemKind::kWait || kind == ItemKind::kPresence) return "(blocking-command)";
  const bool moves =
      kind == shards::kMoveItem || kind == shards::kStepsItem || kind == shards::kDropItem;
  return moves ? "(slot-move)" : kInternal;
}

struct EntryPrinter {
  // Returns false once the filter's end is reached.
  bool PrintEntry(const raft::Entry& entry, int64_t time_ms) {
    replica::EntryReader reader(entry.Data());
    CHECK_OK(reader.ReadHeader());
    at = {.time_ms = time_ms, .index = entry.index};
    replica::Item item;
    while (reader.NextBatch(&batch).ok()) {
      for (; reader.NextItem(&item).ok(); ++at.command) {
        if (filter.until && HasReached(at, *filter.until)) return false;
        if (!filter.since || HasReached(at, *filter.since)) PrintItem(item);
      }
    }
    return true;
  }

  // The same, for only the items that changed the key.
  bool PrintChanges(const raft::Entry& entry, int64_t time_ms, const KeyChanges& changes) {
    at = {.time_ms = time_ms, .index = entry.index};
    for (const KeyChange& change : changes) {
      at.command = change.command;
      batch.node = change.node;
      if (filter.until && HasReached(at, *filter.until)) return false;
      if (filter.since && !HasReached(at, *filter.since)) continue;
      const std::string note = fmt::format(" [{} in db {}]", change.effect, change.db);
      const std::optional<replica::Item>& item = change.item;
      const auto wait = item && item->kind == ItemKind::kWait
                            ? replica::DecodeWaitRequest(item->args)
                            : std::nullopt;
      if (item && (item->kind == ItemKind::kWrite || (wait && !wait->command.empty()))) {
        PrintItem(*item, note);
        continue;
      }
      const std::string_view label[] = {item ? LabelOf(item->kind) : kInternal};
      PrintCommand(change.db, label, note);
      if (item) PrintItem(*item);
    }
    return !filter.until || !HasReached(at, *filter.until);
  }

  // Other kinds of items are not client commands, and may hold credentials.
  void PrintItem(const replica::Item& item, std::string_view note = "") const {
    if (item.kind == ItemKind::kWrite && !item.args.empty()) {
      PrintCommand(item.db, item.args, note);
    } else if (item.kind == ItemKind::kWait) {
      const auto wait = replica::DecodeWaitRequest(item.args);
      if (wait && !wait->command.empty()) PrintCommand(item.db, wait->command, note);
    } else if (item.kind == ItemKind::kTransaction && item.args.size() == 2 && note.empty()) {
      std::string_view items = item.args[1];
      for (replica::Item inner; TakeItem(&items, &inner).ok();) PrintItem(inner, " (in MULTI)");
    }
  }

  void PrintCommand(int db, commands::Args args, std::string_view note) const {
    const size_t count = args.size();
    // The rules of ACL SETUSER hold password hashes.
    const commands::CommandSpec* spec = commands::FindSubcommand(find_command(args[0]), args);
    if (spec != nullptr && spec->seal != nullptr)
      args = args.first(std::min<size_t>(3, args.size()));
    const auto matches = [this](std::string_view argument) {
      return filter.pattern.empty() || GlobMatch(filter.pattern, argument, /*ignore_case=*/true);
    };
    if (std::none_of(args.begin(), args.end(), matches)) return;
    std::string line = fmt::format("{}.{} {} node={} db={}", at.index, at.command,
                                   FormatTime(*at.time_ms), batch.node, db);
    const size_t shown = std::min(args.size(), kMaxShownArguments);
    for (const std::string_view argument : args.first(shown))
      line.append(" ").append(Show(argument));
    if (shown < count) line += fmt::format(" ({} more)", count - shown);
    print(line.append(note));
  }

  const LogFilter& filter;
  const commands::CommandFinder find_command;
  const replica::PrintLine& print;
  LogPoint at = {};
  replica::BatchHeader batch = {};
};

// Lowers segment->last to the last entry that can be read, which may be none.
Status KeepIntactPart(Segment* segment, std::string_view cluster_key) {
  const Result<std::unique_ptr<SegmentReader>> reader = OpenSegment(*segment, cluster_key);
  Status status = reader.status();
  segment->last = segment->first - 1;
  int64_t last_ms = 0;
  while (status.ok() && !(*reader)->done()) {
    const Result<raft::Entry> entry = (*reader)->Next();
    status = entry.status();
    if (!entry.ok()) break;
    segment->last = entry->index;
    const Result<std::optional<int64_t>> time_ms = EntryTime(*entry);
    if (time_ms.ok()) last_ms = time_ms->value_or(last_ms);
  }
  if (!status.ok()) segment->end_ms = last_ms;
  return status;
}

// Unbroken ranges in log order, each as one segment.
std::vector<Segment> Join(const std::vector<Segment>& segments) {
  std::vector<Segment> ranges;
  for (const Segment& segment : segments) {
    if (segment.last < segment.first) continue;
    if (ranges.empty() || segment.first > ranges.back().last + 1) {
      ranges.push_back(segment);
    } else if (segment.last > ranges.back().last) {
      ranges.back().last = segment.last;
      ranges.back().end_ms = std::max(ranges.back().end_ms, segment.end_ms);
    }
  }
  return ranges;
}

Status ListRanges(const Catalog& catalog, const replica::PrintLine& print) {
  if (catalog.segments.empty()) return Status::Ok();
  std::vector<Segment> intact = catalog.segments;
  for (Segment& segment : intact) {
    const Status read = KeepIntactPart(&segment, catalog.cluster_key);
    if (!read.ok()) print("damage  " + read.message());
  }
  const std::vector<Segment> claimed = Join(catalog.segments), ranges = Join(intact);
  raft::Index next = claimed.front().first;
  const auto print_gap_before = [&](raft::Index index) {
    if (next < index) print(fmt::format("gap     entries {} to {}", next, index - 1));
  };
  for (const Segment& range : ranges) {
    print_gap_before(range.first);
    print(fmt::format("log     entries {} to {}, until {}", range.first, range.last,
                      FormatTime(range.end_ms)));
    next = range.last + 1;
  }
  print_gap_before(claimed.back().last + 1);
  const auto same = [](const Segment& a, const Segment& b) {
    return a.first == b.first && a.last == b.last;
  };
  if (std::ranges::equal(claimed, ranges, same)) return Status::Ok();
  return Status::Corruption(
      "the log archive is damaged, and some entries have no intact copy; add another node's "
      "archive with --from");
}

// An operator who looks for a recent mistake must not conclude that it never happened.
void NoteUnarchived(const Catalog& catalog, bool found_any, const replica::PrintLine& warn) {
  const Segment& last =
      *std::max_element(catalog.segments.begin(), catalog.segments.end(),
                        [](const Segment& a, const Segment& b) { return a.last < b.last; });
  const std::string end =
      fmt::format("The archive ends at entry {} ({}).", last.last, FormatTime(last.end_ms));
  if (catalog.is_archiving) {
    warn(end +
         " Later entries are not archived yet: a node is still running, or did not shut down "
         "cleanly. A running node archives them every log-archive-interval.");
  } else if (!found_any) {
    warn(end +
         " If the cluster has written more, those entries are not archived yet, or are missing "
         "from this copy.");
  }
}

// The backups that the archived log can be replayed on, oldest first. Those that only lead up to
// `since` are left out.
std::vector<Backup> SearchBases(const Catalog& catalog, const std::optional<LogPoint>& since) {
  if (catalog.named_backup) return {*catalog.named_backup};
  const Result<Backup> start = since ? catalog.ChooseBackup(since) : Status::NotFound();
  const raft::Index first =
      std::max(catalog.segments.front().first - 1, start.ok() ? start->manifest.index : 0);
  std::vector<Backup> bases;
  for (const std::string& path : catalog.manifests) {
    Result<Backup> backup = OpenStoredBackup(path);
    if (backup.ok() && backup->manifest.index >= first) bases.push_back(std::move(*backup));
  }
  std::ranges::sort(bases, {}, [](const Backup& backup) { return backup.manifest.index; });
  return bases;
}

Status SearchFrom(const Backup& base, Catalog catalog, const RestoreSource& source,
                  const std::string& scratch_parent) {
  const Result<TemporaryDirectory> scratch = TemporaryDirectory::Create(scratch_parent);
  if (!scratch.ok()) return scratch.status();
  catalog.named_backup = base;
  catalog.other_manifests.clear();
  return Rebuild(catalog, source, scratch->path()).status();
}

}  // namespace

Status ListBackups(const Catalog& catalog, const replica::PrintLine& print) {
  const auto show = [&](const Backup& backup) {
    print("backup  " + backup.manifest.Describe() + ": " + backup.name);
  };
  if (catalog.named_backup) show(*catalog.named_backup);
  Status status;
  for (const std::string& path : catalog.manifests) {
    const Result<Backup> backup = OpenStoredBackup(path);
    if (backup.ok()) {
      show(*backup);
    } else {
      status = backup.status();
    }
  }
  const Status log = ListRanges(catalog, print);
  return status.ok() ? log : status;
}

Status ListLog(const Catalog& catalog, const LogFilter& filter,
               commands::CommandFinder find_command, const replica::PrintLine& print,
               const replica::PrintLine& warn) {
  if (catalog.segments.empty()) return Status::InvalidArgument(kNoArchive);
  bool found_any = false;
  const replica::PrintLine print_found = [&](const std::string& line) {
    found_any = true;
    print(line);
  };
  EntryPrinter printer{filter, find_command, print_found};
  LogCursor cursor(&catalog, FirstIndex(catalog, filter.since));
  Status status;
  for (;;) {
    const Result<raft::Entry> entry = cursor.Next();
    if (entry.code() == Code::kNotFound) {
      NoteUnarchived(catalog, found_any, warn);
      return status;
    }
    if (!entry.ok()) {
      warn(entry.status().message());
      status = Status::Corruption("the listing is incomplete");
      continue;
    }
    const Result<std::optional<int64_t>> time_ms = EntryTime(*entry);
    if (!time_ms.ok()) return time_ms.status();
    if (time_ms->has_value() && !printer.PrintEntry(*entry, **time_ms)) return status;
  }
}

Status ListKeyChanges(const Catalog& catalog, const LogFilter& filter,
                      commands::CommandFinder find_command, const std::string& scratch_parent,
                      const replica::PrintLine& print, const replica::PrintLine& warn) {
  if (catalog.segments.empty()) return Status::InvalidArgument(kNoArchive);
  const std::vector<Backup> bases = SearchBases(catalog, filter.since);
  if (bases.empty()) {
    return Status::InvalidArgument(
        "--key replays the archived log on a backup, and there is none that the log continues; "
        "--match searches the arguments of commands without one");
  }
  EntryPrinter printer{filter, find_command, print};
  bool wants_more = true;
  std::optional<LogPoint> first;  // of the range that is being searched
  const auto on_entry = [&](const raft::Entry& entry, int64_t time_ms, const KeyChanges& changes) {
    const LogPoint end = {.time_ms = time_ms, .index = entry.index, .command = UINT64_MAX};
    if (!first && (!filter.since || HasReached(end, *filter.since))) first = end;
    return wants_more = printer.PrintChanges(entry, time_ms, changes);
  };
  const KeySearch search = {filter.key.value_or(""), filter.db, on_entry};
  const RestoreSource source = {.from = {}, .find_command = find_command, .search = &search};
  Status status;
  for (const Backup& base : bases) {
    const LogPoint start = {.time_ms = base.manifest.entry_ms, .index = base.manifest.index + 1};
    if (start.index <= printer.at.index) continue;
    if (!status.ok() && filter.until && HasReached(start, *filter.until)) break;
    first.reset();
    const Status replayed = SearchFrom(base, catalog, source, scratch_parent);
    if (first) {
      warn(fmt::format("Searched entries {} to {}, from {} to {}.", first->index, printer.at.index,
                       FormatTime(first->time_ms.value_or(0)),
                       FormatTime(printer.at.time_ms.value_or(0))));
    } else if (replayed.ok()) {
      warn("Searched no entry: the archive has none in that range after the backup of " +
           base.manifest.Describe() + ".");
    }
    if (replayed.ok()) break;
    if (replayed.code() == Code::kNoSpace)
      return {Code::kNoSpace, replayed.message() + "; set TMPDIR"};
    if (replayed.code() != Code::kCorruption) return replayed;
    warn(replayed.message());
    status = Status::Corruption("the listing is incomplete");
  }
  if (wants_more) NoteUnarchived(catalog, /*found_any=*/true, warn);
  return status;
}

}  // namespace metastore::backup
