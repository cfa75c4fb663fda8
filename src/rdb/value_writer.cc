#include "rdb/value_writer.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "base/check.h"
#include "base/format.h"
#include "base/parse.h"
#include "rdb/compact_forms.h"
#include "rdb/foreign_values.h"
#include "rdb/module_codec.h"
#include "rdb/rdb_format.h"
#include "rdb/stream_writer.h"
#include "types/hash.h"
#include "types/inspect.h"
#include "types/list.h"
#include "types/set.h"
#include "types/sorted_set.h"
#include "types/stream_producers.h"
#include "types/string_value.h"

namespace metastore::rdb {
namespace {

using types::Type;

class ValueWriter {
 public:
  ValueWriter(const engine::View& view, types::KeyPlace place, const types::Record& record,
              uint16_t version, Output& out)
      : view_(view), place_(place), record_(record), version_(version), out_(out) {}

  bool Write(std::string_view encoding) {
    switch (record_.header().type) {
      case Type::kString:
        WriteString();
        break;
      case Type::kList:
        WriteList();
        break;
      case Type::kSet:
        if (encoding == "intset") {
          WriteIntset();
        } else {
          WriteSet();
        }
        break;
      case Type::kZset:
        WriteSortedSet(encoding == "listpack");
        break;
      case Type::kHash:
        if (record_.header().field_deadline_ms) {
          WriteHashWithDeadlines();
        } else {
          WriteHash(encoding == "listpack");
        }
        break;
      case Type::kStream:
        WriteStream(
            Get<types::Stream>(), version_, [this](RdbType type) { Begin(type); }, out_);
        break;
      default:
        if (!WriteModuleValue()) return false;
    }
    return Continue();
  }

 private:
  void Begin(RdbType type) {
    if (!out_.is_file()) return out_.Byte(type);
    if (const std::optional<int64_t> deadline_ms = record_.header().deadline_ms) {
      out_.Byte(kRdbExpireMs);
      out_.Little64(UnixTime(*deadline_ms));
    }
    out_.Byte(type);
    out_.String(place_.key);
  }
  uint64_t UnixTime(int64_t deadline_ms) const {
    return static_cast<uint64_t>(view_.ToWallClock(deadline_ms));
  }
  bool Continue() { return out_.Continue(held_bytes_); }
  bool WriteElement(std::string_view element) {
    out_.String(element);
    return Continue();
  }

  template <class T>
  T Get() const {
    Result<T> found = T::Find(view_, place_.db, place_.key);
    CHECK_OK(found.status());
    return std::move(*found);
  }

  // Whether all servers agree on the encoding of its elements in a listpack.
  bool SuitsListpack(const types::CollectionHeader& header) const {
    return header.peak_bytes < kMinAmbiguousElementBytes ||
           view_.machine_version() < engine::kMigration;
  }
  // Under configured limits a listpack may be of any size.
  bool AppendPair(std::string_view first, std::string_view second, ListpackWriter* listpack) {
    listpack->Append(first);
    listpack->Append(second);
    held_bytes_ = listpack->bytes();
    return Continue();
  }
  void EndListpack(RdbType type, ListpackWriter* listpack) {
    if (!Continue()) return;
    held_bytes_ = 0;
    Begin(type);
    out_.Bytes(listpack->Take());
  }

  void WriteString() {
    constexpr uint64_t kPartBytes = types::kMaxPackedWhole;
    types::String string(view_, record_);
    Begin(kRdbString);
    if (!out_.is_file() || string.size() <= kPartBytes) return out_.String(string.Read());
    out_.Length(string.size());
    for (uint64_t at = 0; at < string.size() && Continue(); at += kPartBytes) {
      out_.Raw(string.Read(at, kPartBytes));
    }
  }

  void WriteList() {
    const auto list = Get<types::List>();
    if (!out_.is_file() && SuitsListpack(list.header())) return WriteQuicklist(list);
    Begin(kRdbList);
    out_.Length(list.size());
    list.ForEach(0, list.size(), false,
                 [this](std::string_view element) { return WriteElement(element); });
  }

  // Holds all nodes back, because their number comes first.
  void WriteQuicklist(const types::List& list) {
    std::vector<std::string> nodes;
    ListpackWriter node;
    const auto end_node = [&] {
      nodes.push_back(node.Take());
      held_bytes_ += nodes.back().size();
    };
    list.ForEach(0, list.size(), false, [&](std::string_view element) {
      if (node.count() > 0 && node.bytes() + element.size() > kListNodeBytes) end_node();
      node.Append(element);
      // Before kMigration the last element counts twice, which can end the walk early.
      const size_t again = view_.machine_version() < engine::kMigration ? element.size() : 0;
      return Continue() && again + node.bytes() + held_bytes_ <= out_.max_bytes();
    });
    if (node.count() > 0) end_node();
    held_bytes_ = 0;
    Begin(kRdbListQuicklist2);
    out_.Length(nodes.size());
    for (std::string& bytes : nodes) {
      out_.Length(kPackedNode);
      out_.Bytes(bytes);
      std::string().swap(bytes);
    }
  }

  void WriteIntset() {
    std::vector<int64_t> numbers;
    Get<types::Set>().ForEach([this, &numbers](std::string_view member) {
      CHECK(ParseInt64(member, &numbers.emplace_back()));
      held_bytes_ += sizeof(int64_t);
      return Continue();
    });
    if (!Continue()) return;
    held_bytes_ = 0;
    std::sort(numbers.begin(), numbers.end());
    Begin(kRdbSetIntset);
    out_.Bytes(MakeIntset(numbers));
  }

  void WriteSet() {
    const auto set = Get<types::Set>();
    Begin(kRdbSet);
    out_.Length(set.size());
    set.ForEach([this](std::string_view member) { return WriteElement(member); });
  }

  void WriteSortedSet(bool as_listpack) {
    const auto set = Get<types::SortedSet>();
    if (as_listpack && SuitsListpack(set.header())) {
      ListpackWriter listpack;
      set.ForEach([this, &listpack](std::string_view member, double score) {
        return AppendPair(member, FormatDouble(score), &listpack);
      });
      return EndListpack(kRdbZsetListpack, &listpack);
    }
    Begin(kRdbZset2);
    out_.Length(set.size());
    set.Walk(types::RankRange(), types::Direction::kBackward, 0,
             [this](std::string_view member, double score) {
               out_.String(member);
               out_.Little64(std::bit_cast<uint64_t>(score));
               return Continue();
             });
  }

  void WriteHash(bool as_listpack) {
    const auto hash = Get<types::Hash>();
    if (as_listpack && SuitsListpack(hash.header())) {
      ListpackWriter listpack;
      hash.ForEach([this, &listpack](std::string_view field, std::string_view value) {
        return AppendPair(field, value, &listpack);
      });
      return EndListpack(kRdbHashListpack, &listpack);
    }
    Begin(kRdbHash);
    out_.Length(hash.size());
    hash.ForEach([this](std::string_view field, std::string_view value) {
      out_.String(field);
      return WriteElement(value);
    });
  }

  // Expired fields are left out. Redis counts deadlines from the earliest one, starting at 1.
  void WriteHashWithDeadlines() {
    const auto hash = Get<types::Hash>();
    const auto deadline_of = [&hash](std::string_view field) {
      std::optional<int64_t> deadline_ms;
      CHECK(hash.GetDeadline(field, &deadline_ms));
      return deadline_ms.value_or(0);
    };
    uint64_t count = 0;
    int64_t earliest_ms = 0;
    const auto note = [&](std::string_view field, std::string_view) {
      ++count;
      const int64_t deadline_ms = deadline_of(field);
      if (deadline_ms != 0 && (earliest_ms == 0 || deadline_ms < earliest_ms))
        earliest_ms = deadline_ms;
      return out_.Step();
    };
    hash.ForEach(note, types::NoValues);
    if (count == 0 && out_.is_file()) return;
    const bool valkey = version_ == kValkey9Version;
    const bool redis = !valkey && version_ >= kFieldDeadlinesVersion;
    Begin(valkey ? kRdbValkeyHashDeadlines : redis ? kRdbHashDeadlines : kRdbHash);
    if (redis) out_.Little64(earliest_ms != 0 ? UnixTime(earliest_ms) : 0);
    out_.Length(count);
    hash.ForEach([&](std::string_view field, std::string_view value) {
      const int64_t deadline_ms = deadline_of(field);
      if (redis)
        out_.Length(deadline_ms != 0 ? static_cast<uint64_t>(deadline_ms - earliest_ms + 1) : 0);
      out_.String(field);
      out_.String(value);
      if (valkey) out_.Little64(deadline_ms != 0 ? UnixTime(deadline_ms) : UINT64_MAX);
      return Continue();
    });
  }

  bool WriteModuleValue() {
    const Type type = record_.header().type;
    const ModuleCodec* codec = FindModuleCodec(type);
    CHECK_MSG(codec != nullptr, "a record of a type without a codec");
    Begin(kRdbModule);
    out_.Length(ModuleId{std::string(types::TypeName(type)), codec->written_version()}.Encode());
    ModuleWriter fields(&out_);
    codec->Write(view_, record_, fields);
    out_.Length(kModuleEnd);
    return fields.Fits();
  }

  const engine::View& view_;
  const types::KeyPlace place_;
  const types::Record& record_;
  const uint16_t version_;
  Output& out_;
  size_t held_bytes_ = 0;  // gathered, but not in out_ yet
};

}  // namespace

uint16_t VersionNeeded(const engine::View& view, types::KeyPlace place,
                       const types::Header& header) {
  if (header.field_deadline_ms) return kFieldDeadlinesVersion;
  if (header.type != Type::kStream || view.machine_version() < engine::kMigration)
    return kUsualVersion;
  const Result<types::Stream> stream = types::Stream::Find(view, place.db, place.key);
  bool has_released = false;
  stream->ForEachGroup([&has_released](std::string_view, const types::StreamGroup& group) {
    has_released = group.released > 0;
    return !has_released;
  });
  if (has_released) return kReleasedEntriesVersion;
  const bool has_producers = types::Producers(*stream).settings() != types::ProducerSettings();
  return has_producers ? kIdempotenceVersion : kUsualVersion;
}

Status CheckNeedsNoModule(const types::Header& header, types::KeyPlace place) {
  if (header.type <= types::Type::kStream) return Status::Ok();
  return Status::InvalidArgument("key " + QuoteName(place.key) + " of database " +
                                 std::to_string(place.db) + " needs a module");
}

Status CheckVersionHolds(uint16_t version, uint16_t needed, types::KeyPlace place) {
  if (needed <= (version == kValkey9Version ? kFieldDeadlinesVersion : version))
    return Status::Ok();
  std::string feature = "field TTLs, which need Redis 7.4 or Valkey 9";
  if (needed == kIdempotenceVersion) feature = "idempotent producers, which need Redis 8.6";
  if (needed == kReleasedEntriesVersion)
    feature = "entries released by XNACK, which need Redis 8.8";
  return Status::InvalidArgument("key " + QuoteName(place.key) + " of database " +
                                 std::to_string(place.db) + " has " + feature);
}

bool WriteValue(const engine::View& view, types::KeyPlace place, const types::Record& record,
                const types::EncodingLimits& limits, uint16_t version, Output& out) {
  return ValueWriter(view, place, record, version, out).Write(types::EncodingName(record, limits));
}

}  // namespace metastore::rdb
