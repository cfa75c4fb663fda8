#include "features/backup/node/manifest.h"

#include <fmt/format.h>
#include <xxhash.h>

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "base/text/operator_text.h"

namespace metastore::backup {
namespace {

constexpr size_t kMaxNameBytes = 128;
constexpr uint64_t kMaxFileBytes = uint64_t{1} << 40;
// No file's name has this length.
constexpr char kShardMark = '\0';

// A name from an archive must not lead out of the directory that is being restored.
bool IsValidName(std::string_view name) {
  return !name.empty() && name.size() <= kMaxNameBytes && name[0] != '.' &&
         std::all_of(name.begin(), name.end(),
                     [](char c) { return c > ' ' && c <= '~' && c != '/'; });
}

bool TakeTime(std::string_view* in, int64_t* ms) {
  uint64_t value = 0;
  if (!TakeVarint(in, &value) || value > INT64_MAX) return false;
  *ms = static_cast<int64_t>(value);
  return true;
}

}  // namespace

std::string ClusterKey(const engine::Identity& identity, uint64_t history_id) {
  const std::string& id = identity.cluster_id;
  return fmt::format("cluster-{:016x}", XXH3_64bits_withSeed(id.data(), id.size(), history_id));
}

uint64_t Manifest::total_bytes() const {
  uint64_t bytes = 0;
  for (const File& file : files) bytes += file.size;
  return bytes;
}

const Manifest::File* Manifest::Find(std::string_view name) const {
  const auto found = std::partition_point(files.begin(), files.end(),
                                          [name](const File& file) { return file.name < name; });
  return found != files.end() && found->name == name ? &*found : nullptr;
}

std::string Manifest::Describe() const {
  return fmt::format("node {}, entry {}, taken {}, {}", identity.node_id, index,
                     FormatTime(taken_ms), FormatSize(total_bytes()));
}

std::string Manifest::Encode() const {
  std::string out;
  PutBytes(&out, engine::EncodeIdentity(identity));
  PutVarint(&out, history_id);
  out.push_back(static_cast<char>(machine_version));
  PutVarint(&out, index);
  PutVarint(&out, static_cast<uint64_t>(entry_ms));
  PutVarint(&out, static_cast<uint64_t>(taken_ms));
  if (!shard.empty()) {
    out.push_back(kShardMark);
    PutBytes(&out, shard);
  }
  for (const File& file : files) {
    PutBytes(&out, file.name);
    PutVarint(&out, file.size);
    PutVarint(&out, file.modified_ns);
    PutBig32(&out, file.crc);
  }
  return out;
}

Result<Manifest> Manifest::Read(std::string_view kind, FrameReader* frames) {
  RETURN_IF_ERROR(frames->ReadHeader(kind));
  Manifest manifest;
  std::string_view in = frames->payload();
  std::string_view text;
  if (!TakeBytes(&in, &text) || !TakeVarint(&in, &manifest.history_id) ||
      !TakeByte(&in, &manifest.machine_version) || !TakeVarint(&in, &manifest.index) ||
      !TakeTime(&in, &manifest.entry_ms) || !TakeTime(&in, &manifest.taken_ms)) {
    return frames->Damaged("invalid manifest");
  }
  Result<engine::Identity> identity = engine::DecodeIdentity(std::string(text));
  if (!identity.ok() || identity->node_id == 0) return frames->Damaged("invalid node identity");
  manifest.identity = std::move(*identity);
  if (in.starts_with(kShardMark)) {
    in.remove_prefix(1);
    if (!TakeBytes(&in, &text)) return frames->Damaged("invalid shard");
    manifest.shard = text;
  }
  while (!in.empty()) {
    File file;
    if (!TakeBytes(&in, &text) || !TakeVarint(&in, &file.size) || file.size > kMaxFileBytes ||
        !TakeVarint(&in, &file.modified_ns) || !TakeBig32(&in, &file.crc)) {
      return frames->Damaged("invalid file list");
    }
    if (!IsValidName(text) || (!manifest.files.empty() && text <= manifest.files.back().name)) {
      return frames->Damaged("invalid file name");
    }
    file.name = text;
    manifest.files.push_back(std::move(file));
  }
  return manifest;
}

}  // namespace metastore::backup
