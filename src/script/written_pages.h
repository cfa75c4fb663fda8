// WrittenPages: finds the pages of a memory range that are written, so that only those need to be
// restored.
//
// The range is made read-only. The first write to a page raises SIGSEGV, and the handler lists the
// page and makes it writable. No write can therefore be missed, whichever part of Lua makes it. Any
// other SIGSEGV has the effect that it would have without the handler.
#pragma once

#include <atomic>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

namespace metastore::script {

// One thread uses the object and writes to the range. Any thread may destroy it afterwards.
class WrittenPages {
 public:
  // Of the whole process.
  static constexpr size_t kMaxRanges = 64;

  // `base` is the start of a page. The range must stay mapped while the object lives, and no system
  // call may write to it. Null: kMaxRanges ranges are watched already.
  static std::unique_ptr<WrittenPages> Watch(char* base, size_t bytes);
  ~WrittenPages();
  WrittenPages(const WrittenPages&) = delete;
  WrittenPages& operator=(const WrittenPages&) = delete;

  // Copies the listed pages from `original`, which is as long as the range, and returns the bytes
  // copied. The pages stay listed and writable, because a fault costs as much as dozens of copies.
  size_t Restore(const char* original);
  // Empties the list. Call it only after Restore.
  void Protect();

 private:
  WrittenPages(char* base, size_t bytes);
  static void OnFault(int signal, siginfo_t* info, void* context);
  // Makes the page writable. False: all pages are, so the fault has another cause.
  bool List(size_t page);
  void ListAll();

  char* const base_;
  const size_t bytes_;
  const size_t page_bytes_;
  size_t slot_ = kMaxRanges;
  std::vector<uint32_t> pages_;  // has space for all pages, because the handler cannot allocate
  std::atomic<size_t> listed_{0};
};

}  // namespace metastore::script
