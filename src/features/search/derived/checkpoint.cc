//   file := format:be64 definition applied:be64 slots unicode_version:sized count:be64 part*
//           (codes graph)* checksum:be64
//   part := slots:be64 segment:sized              the segment is empty if the part is unread
//   sized := size:be64 bytes
#include "features/search/derived/checkpoint.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>
#include <xxhash.h>

#include <cerrno>
#include <cstdio>
#include <fstream>
#include <memory>

#include "disk/file.h"
#include "disk/layout.h"
#include "features/search/derived/growth.h"
#include "features/search/text/unicode.h"

namespace metastore::search {
namespace {

// Raise it when the layout of any part changes, or the way in which text is split.
constexpr uint64_t kCheckpointFormat = 2;

std::string Preamble(Definition definition) {
  definition.is_strict = false;  // An index can become strict and keep its rows.
  std::string preamble;
  PutBig64(&preamble, kCheckpointFormat);
  definition.AppendTo(&preamble);
  return preamble;
}

// Words that were split by other rules are read again. The vectors are kept.
void LoadParts(const Definition& definition, std::string_view* in, Snapshot* snapshot) {
  const bool keeps_words = LoadBytes(in, LoadNumber(in)) == UnicodeVersion();
  const Language language(definition);
  for (uint64_t left = LoadNumber(in); left > 0; --left) {
    const auto slots = static_cast<uint32_t>(LoadNumber(in));
    const std::string_view words = LoadBytes(in, LoadNumber(in));
    if (!keeps_words) continue;
    snapshot->parts.push_back(
        {slots, words.empty() ? nullptr : std::make_shared<Segment>(std::string(words), language)});
  }
  const auto slots = static_cast<uint32_t>(snapshot->slots.size());
  if (keeps_words || slots == 0 || definition.FieldsOf(FieldType::kText).none()) return;
  snapshot->parts = {{slots}};
  for (size_t i = 0; i < slots; ++i) {
    const Snapshot::Slot slot = {snapshot->slot(i).sequence, snapshot->slot(i).hash, 0};
    snapshot->slots.Overwrite(i, &slot);
  }
}

std::optional<Snapshot> DecodeCheckpoint(std::string_view in, const Definition& definition) {
  const std::string preamble = Preamble(definition);
  if (in.size() < preamble.size() + sizeof(uint64_t) || !in.starts_with(preamble))
    return std::nullopt;
  in.remove_suffix(sizeof(uint64_t));
  if (XXH3_64bits(in.data(), in.size()) != ReadBig64(in.data() + in.size())) return std::nullopt;
  in.remove_prefix(preamble.size());
  Snapshot snapshot = EmptySnapshot(definition);
  snapshot.applied = LoadNumber(&in);
  snapshot.slots.Load(&in);
  snapshot.live.bits.Resize(snapshot.slots.size());
  for (const KeyDigest none = {}; snapshot.keys.size() < snapshot.slots.size();) {
    snapshot.keys.Append(&none);
  }
  LoadParts(definition, &in, &snapshot);
  for (auto& [field, index] : snapshot.vectors) {
    index.codes.Load(&in);
    index.graph.Load(index.codes, &in);
  }
  return snapshot;
}

}  // namespace

Status SaveCheckpoint(const std::string& path, const Definition& definition,
                      const Snapshot& snapshot) {
  const std::string draft = path + ".tmp";
  RETURN_IF_ERROR(engine::CheckOwn(path, engine::Shape::kCheckpoint));
  RETURN_IF_ERROR(engine::RemoveOwn(draft, engine::Shape::kCheckpoint));
  std::ofstream file(draft, std::ios::binary);
  const std::unique_ptr<XXH3_state_t, decltype(&XXH3_freeState)> checksum(XXH3_createState(),
                                                                          XXH3_freeState);
  XXH3_64bits_reset(checksum.get());
  const Output out = [&](std::string_view bytes) {
    XXH3_64bits_update(checksum.get(), bytes.data(), bytes.size());
    file << bytes;
  };
  const auto save_sized = [&out](std::string_view bytes) {
    SaveNumber(bytes.size(), out);
    out(bytes);
  };
  out(Preamble(definition));
  SaveNumber(snapshot.applied, out);
  snapshot.slots.Save(out);
  save_sized(UnicodeVersion());
  SaveNumber(snapshot.parts.size(), out);
  for (const Snapshot::Part& part : snapshot.parts) {
    SaveNumber(part.slots, out);
    save_sized(part.words ? std::string_view(part.words->encoded()) : "");
  }
  for (const auto& [field, index] : snapshot.vectors) {
    index.codes.Save(out);
    index.graph.Save(out);
  }
  SaveNumber(XXH3_64bits_digest(checksum.get()), out);
  file.close();
  if (file && std::rename(draft.c_str(), path.c_str()) == 0) return Status::Ok();
  const int error = errno;
  ::unlink(draft.c_str());
  return engine::ErrnoStatus("write", draft, error);
}

std::optional<Snapshot> LoadCheckpoint(const std::string& path, const Definition& definition,
                                       uint64_t max_bytes) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return std::nullopt;
  const auto size = static_cast<uint64_t>(::lseek(fd, 0, SEEK_END));
  void* const bytes =
      size > max_bytes ? MAP_FAILED : ::mmap(nullptr, size, PROT_READ, MAP_PRIVATE, fd, 0);
  ::close(fd);
  if (bytes == MAP_FAILED) return std::nullopt;
  std::optional<Snapshot> snapshot =
      DecodeCheckpoint({static_cast<const char*>(bytes), size}, definition);
  ::munmap(bytes, size);
  if (snapshot && snapshot->bytes() > max_bytes) snapshot.reset();
  return snapshot;
}

bool AdoptCheckpoint(const types::Tree& sequence, Snapshot* snapshot) {
  size_t next = 0;
  for (types::TreeCursor cursor = sequence.At(0); cursor.Valid(); cursor.Next()) {
    const SequenceRow row = SequenceRow::At(cursor);
    if (row.sequence >= snapshot->watermark()) break;
    while (snapshot->slot(next).sequence < row.sequence) ++next;
    const Snapshot::Slot slot = snapshot->slot(next);
    if (slot.sequence != row.sequence || slot.hash != row.hash) return false;
    const KeyDigest key = KeyDigest::Of(row.key);
    snapshot->keys.Overwrite(next, &key);
    snapshot->live.bits.Set(next);
    snapshot->live.count += 1;
    snapshot->live.length += slot.length;
  }
  return true;
}

}  // namespace metastore::search
