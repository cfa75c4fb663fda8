#include "script/written_pages.h"

#include <pthread.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <mutex>
#include <numeric>

#include "base/check.h"
#include "base/os/process.h"

namespace metastore::script {
namespace {

// The handler compares addresses before it uses `owner`, which another thread may be destroying.
struct WatchedRange {
  std::atomic<WrittenPages*> owner{nullptr};
  std::atomic<uintptr_t> begin{0};
  std::atomic<uintptr_t> end{0};
  // Odd while `begin` and `end` change, so that the handler never combines those of two ranges.
  std::atomic<uint64_t> changes{0};

  void Set(const char* base, size_t bytes) {
    ++changes;
    begin = reinterpret_cast<uintptr_t>(base);
    end = begin + bytes;
    ++changes;
  }
  bool Contains(uintptr_t address) const {
    const uint64_t before = changes;
    return before % 2 == 0 && address >= begin && address < end && changes == before;
  }
};

std::array<WatchedRange, WrittenPages::kMaxRanges> watched_ranges;
std::array<struct sigaction, NSIG> previous_actions;

}  // namespace

std::unique_ptr<WrittenPages> WrittenPages::Watch(char* base, size_t bytes) {
  static std::once_flag installed;
  std::call_once(installed, [] {
    struct sigaction action = {};
    action.sa_sigaction = OnFault;
    action.sa_flags = SA_SIGINFO | SA_ONSTACK;
    for (const int signal : os::kProtectionSignals) {
      CHECK_EQ(::sigaction(signal, &action, &previous_actions[signal]), 0);
    }
  });
  // A process can inherit a mask that blocks it.
  sigset_t faults;
  sigemptyset(&faults);
  for (const int signal : os::kProtectionSignals) sigaddset(&faults, signal);
  CHECK_EQ(::pthread_sigmask(SIG_UNBLOCK, &faults, nullptr), 0);

  std::unique_ptr<WrittenPages> pages(new WrittenPages(base, bytes));
  for (size_t slot = 0; slot < kMaxRanges; ++slot) {
    WrittenPages* none = nullptr;
    if (!watched_ranges[slot].owner.compare_exchange_strong(none, pages.get())) continue;
    pages->slot_ = slot;
    watched_ranges[slot].Set(base, pages->pages_.size() * pages->page_bytes_);
    pages->Protect();
    return pages;
  }
  return nullptr;
}

WrittenPages::WrittenPages(char* base, size_t bytes)
    : base_(base),
      bytes_(bytes),
      page_bytes_(static_cast<size_t>(::sysconf(_SC_PAGESIZE))),
      pages_((bytes + page_bytes_ - 1) / page_bytes_) {}

WrittenPages::~WrittenPages() {
  if (slot_ == kMaxRanges) return;
  ListAll();
  watched_ranges[slot_].Set(nullptr, 0);
  watched_ranges[slot_].owner = nullptr;
}

size_t WrittenPages::Restore(const char* original) {
  size_t copied = 0;
  const size_t listed = listed_;
  for (size_t i = 0; i < listed; ++i) {
    const size_t offset = pages_[i] * page_bytes_;
    const size_t size = std::min(page_bytes_, bytes_ - offset);
    std::memcpy(base_ + offset, original + offset, size);
    copied += size;
  }
  return copied;
}

void WrittenPages::Protect() {
  listed_ = 0;
  if (::mprotect(base_, bytes_, PROT_READ) != 0) ListAll();
}

bool WrittenPages::List(size_t page) {
  const size_t listed = listed_;
  if (listed == pages_.size()) return false;
  if (::mprotect(base_ + page * page_bytes_, page_bytes_, PROT_READ | PROT_WRITE) == 0) {
    pages_[listed] = static_cast<uint32_t>(page);
    listed_ = listed + 1;
  } else {
    // Each writable page may split a mapping, and a process has a limited number of those.
    ListAll();
  }
  return true;
}

void WrittenPages::ListAll() {
  CHECK_MSG(::mprotect(base_, bytes_, PROT_READ | PROT_WRITE) == 0, "out of memory");
  std::iota(pages_.begin(), pages_.end(), 0);
  listed_ = pages_.size();
}

void WrittenPages::OnFault(int signal, siginfo_t* info, void* /*context*/) {
  const int saved_errno = errno;
  const bool was_sent = info->si_code <= 0;  // by kill, so it has no address
  const auto address = reinterpret_cast<uintptr_t>(info->si_addr);
  const bool handled =
      !was_sent && std::ranges::any_of(watched_ranges, [address](const WatchedRange& range) {
        if (!range.Contains(address)) return false;
        WrittenPages& pages = *range.owner;
        return pages.List((address - range.begin) / pages.page_bytes_);
      });
  if (!handled) {
    // The instruction runs again, and its fault then ends the process.
    ::sigaction(signal, &previous_actions[signal], nullptr);
    if (was_sent || !os::kKnowsSentSignals) static_cast<void>(::raise(signal));
  }
  errno = saved_errno;
}

}  // namespace metastore::script
