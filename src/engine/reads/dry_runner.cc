#include "engine/reads/dry_runner.h"

#include <algorithm>
#include <ctime>
#include <latch>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/dry_run.h"
#include "base/os/thread.h"
#include "base/unwind.h"
#include "engine/reads/disk_wait.h"
#include "engine/txn_impl.h"

namespace metastore::engine {
namespace {

constexpr size_t kMaxMissesPerPass = 2048;
// A run ends when it has used this much more CPU time than its loads have saved.
constexpr int64_t kMaxLossNs = 250'000'000;
constexpr uint64_t kReadsPerPoll = 256;
// The first places of a run, such as the inputs of a merge, may lead to all others.
constexpr size_t kLeadingPlaces = 8;
// What a load adds to the caches at least.
constexpr size_t kBlockBytes = 4 << 10;

// A page, unless its collection is 0.
struct Place {
  uint64_t hash = 0;
  PageId page = {};
  Family family = Family::kData;
  std::string key = {};
};

}  // namespace

struct DryRunner::Loads {
  const std::vector<Place> places;
  const NewView new_view;
  const std::shared_ptr<Run> run;
  const size_t max_bytes;
  std::atomic<size_t> next = 0;
  std::atomic<uint64_t> reads = 0;
  std::atomic<int64_t> ns = 0;
  std::latch unfinished{std::ssize(places)};

  void Drain() {
    for (size_t i = next++; i < places.size(); i = next++) {
      if (!run->cancelled && run->loaded_bytes < max_bytes) Load(places[i]);
      unfinished.count_down();
    }
  }
  void Load(const Place& place) {
    const SlowReads before = SlowReads::OfThread();
    // Each load takes a new View, because the caches refuse what an outdated one has read.
    const std::unique_ptr<View> view = new_view();
    std::string value;
    const bool is_page = place.page.collection != 0;
    if (is_page) {
      view->GetPage(place.page);
    } else {
      view->Get(place.family, place.key, &value);
    }
    reads += SlowReads::OfThread().count - before.count;
    const int64_t took_ns = SlowReads::OfThread().ns - before.ns;
    ns += took_ns;
    if (run->trail->OnLoad(place.hash)) run->gain_ns += took_ns;
    run->loaded_bytes += std::max(kBlockBytes, value.size());
    ++run->progress;
  }
};

// What one run has met. Within a pass a place is either always missing or never.
class DryRunner::Misses {
 public:
  Misses(Run* run, size_t max_misses) : run_(run), max_misses_(max_misses) {}

  void Poll() {
    const int64_t now_ns = os::ThreadCpuNs();
    run_->gain_ns -= now_ns - std::exchange(polled_ns_, now_ns);
    ++run_->progress;
    ended_ = run_->cancelled || run_->gain_ns < -kMaxLossNs;
    CheckLimits();
  }
  // False: `read` would have waited for the disk, or is left out. Only a load calls `place`.
  template <class Read, class MakePlace>
  bool Attempt(uint64_t hash, const Read& read, const MakePlace& place) {
    if (++reads_ % kReadsPerPoll == 0) {
      Poll();
    } else {
      CheckLimits();
    }
    const auto [known, is_new] = missed_in_.try_emplace(hash, 0);
    if (known->second >= pass_) return ++DryRun::misses(), false;
    if (std::exchange(known->second, 0) != 0) --unused_;
    if (!is_new) {
      // What was loaded may have left the caches again. Waiting guarantees progress, at a loss.
      const int64_t before_ns = SlowReads::OfThread().ns;
      read();
      run_->gain_ns -= 2 * (SlowReads::OfThread().ns - before_ns);
      return true;
    }
    const Trail::State state =
        missed_in_.size() <= kLeadingPlaces ? Trail::kInUse : run_->trail->Find(hash, max_misses_);
    // Otherwise each run would get further ahead of the real work, and displace what that needs.
    if (state == Trail::kLoaded) run_->loaded_bytes += kBlockBytes;
    try {
      const NoDiskWait no_wait;
      if (state != Trail::kLeftBehind) return read(), true;
    } catch (const unwind::WouldWait&) {
      if (state != Trail::kLoaded) places_.push_back(place());
    }
    known->second = state == Trail::kLoaded || state == Trail::kLeftBehind ? SIZE_MAX : pass_;
    return ++DryRun::misses(), false;
  }
  // The places of earlier passes that no later pass has asked for.
  int64_t unused() const { return unused_; }
  std::vector<Place> EndPass() {
    ++pass_;
    unused_ += std::ssize(places_);
    return std::exchange(places_, {});
  }

 private:
  void CheckLimits() const {
    if (ended_ || places_.size() >= max_misses_ || missed_in_.size() >= Trail::kMaxPlaces) {
      throw unwind::Abandoned();
    }
  }

  Run* const run_;
  const size_t max_misses_;
  int64_t polled_ns_ = os::ThreadCpuNs();
  bool ended_ = false;
  uint64_t reads_ = 0;
  int64_t unused_ = 0;
  size_t pass_ = 1;
  // By the hash of the place. 0: it is there. SIZE_MAX: it is not loaded, and stays missing.
  std::unordered_map<uint64_t, size_t> missed_in_;
  std::vector<Place> places_;
};

// Iterators wait for the disk, and so do system records, which nothing could do without.
class DryRunner::NotingView final : public View {
 public:
  NotingView(const View& base, Misses* misses) : base_(base), misses_(misses) { ShareTimeOf(base); }

  bool Get(Family family, std::string_view key, std::string* value) const override {
    if (family != Family::kMeta && family != Family::kData) return base_.Get(family, key, value);
    bool found = false;
    const uint64_t hash = std::hash<std::string_view>()(key);
    const auto read = [&] { found = base_.Get(family, key, value); };
    const auto place = [&] { return Place{hash, {}, family, std::string(key)}; };
    return misses_->Attempt(hash, read, place) && found;
  }
  PageRef GetPage(const PageId& id) const override {
    PageRef page;
    const auto read = [&] { page = base_.GetPage(id); };
    const auto place = [&] { return Place{id.Hash(), id}; };
    if (!misses_->Attempt(id.Hash(), read, place)) throw unwind::DataMissing();
    return page;
  }
  std::unique_ptr<Iterator> NewIterator(Family family, std::string_view lower,
                                        std::string_view upper) const override {
    return std::make_unique<MeteredIterator>(base_.NewIterator(family, lower, upper), &meter_,
                                             &poll_);
  }
  const DatabaseMap& databases() const override { return base_.databases(); }
  KeyCounts Counts(uint8_t prefix) const override { return base_.Counts(prefix); }

 private:
  const View& base_;
  Misses* const misses_;
  mutable ReadMeter meter_;
  mutable ReadPoll poll_{[this] { misses_->Poll(); }};
};

std::unique_ptr<Txn> NewScratchTxn(const View& base) { return std::make_unique<TxnImpl>(&base); }

bool DryRunner::Run::AwaitBriefly() const {
  // A pretended disk cannot hang, and the reads that a test counts must not depend on the clock.
  if (IsSlowDiskPretended()) ended.wait();
  const uint64_t before = progress;
  return ended.wait_for(kPatience) != std::future_status::ready && progress != before;
}

std::shared_ptr<DryRunner::Run> DryRunner::Start(NewView new_view, Work work, size_t max_passes,
                                                 std::shared_ptr<Trail> trail) {
  if (++running_ > kMaxRuns) {
    --running_;
    running_.notify_all();
    return nullptr;
  }
  auto run = std::shared_ptr<Run>(new Run{std::move(trail)});
  runners_.Run([this, run, max_passes, new_view = std::move(new_view), work = std::move(work)] {
    Repeat(new_view, work, max_passes, run);
    --running_;
    running_.notify_all();
    run->end.set_value();
  });
  return run;
}

// Each pass runs the work from its start, and gets further with what the previous pass has missed,
// typically by one level of each tree. Reads that do not depend on each other miss in the same
// pass, so the waits for the disk follow the longest chain of dependent reads instead of their
// number. It ends when a pass misses nothing, or at a limit.
void DryRunner::Repeat(const NewView& new_view, const Work& work, size_t max_passes,
                       const std::shared_ptr<Run>& run) {
  // A pass takes only part of the space, so that the first commands get all their levels.
  Misses misses(run.get(), std::clamp<size_t>(max_bytes_ / kBlockBytes / 4, 1, kMaxMissesPerPass));
  const std::function<void()> poll = [&misses] { misses.Poll(); };
  DryRun dry_run;
  int64_t loaded = 0, loading_ns = 0, unused_ns = 0;
  for (size_t pass = 0; pass < max_passes && run->loaded_bytes < max_bytes_; ++pass) {
    const uint64_t before = SlowReads::OfThread().count;
    try {
      const std::unique_ptr<View> view = new_view();
      const DryRun::Pass marked(&dry_run);
      poll();
      work(NotingView(*view, &misses), poll);
      poll();
    } catch (...) {  // NOLINT(bugprone-empty-catch): only the misses count.
    }
    reads_ += SlowReads::OfThread().count - before;
    rounds_ += SlowReads::OfThread().count - before;
    if (loaded > 0) unused_ns = misses.unused() * (loading_ns / loaded);
    std::vector<Place> places = misses.EndPass();
    if (places.empty()) break;
    loaded += std::ssize(places);
    ++run->depth;
    loading_ns += LoadTogether(
        std::shared_ptr<Loads>(new Loads{std::move(places), new_view, run, max_bytes_}));
  }
  // A miss can lead the work down a wrong path. What was loaded there is a loss instead of a gain.
  run->gain_ns -= 2 * unused_ns;
}

int64_t DryRunner::LoadTogether(const std::shared_ptr<Loads>& loads) {
  const size_t threads = std::min(loads->places.size(), kMaxReadsInFlight);
  for (size_t i = 1; i < threads; ++i) loaders_.Run([loads] { loads->Drain(); });
  loads->Drain();
  loads->unfinished.wait();
  reads_ += loads->reads;
  rounds_ += (loads->reads + threads - 1) / threads;
  return loads->ns;
}

}  // namespace metastore::engine
