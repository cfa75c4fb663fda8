// Thread: like std::thread, but with the same stack on every system and under any `ulimit -s`.
// Scripts recurse up to fixed depths, and a replica with a smaller stack would crash there.
#pragma once

#include <pthread.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

namespace metastore::os {

inline constexpr size_t kThreadStackBytes = 8 << 20;

class Thread {
 public:
  Thread() = default;
  // Throws std::system_error if the process may have no more threads.
  template <std::invocable Body>
  explicit Thread(Body body) {
    Start([shared = std::make_shared<Body>(std::move(body))] { (*shared)(); });
  }
  Thread(Thread&& other) noexcept : handle_(std::exchange(other.handle_, {})) {}
  Thread& operator=(Thread&& other) noexcept;
  // It must have been joined or detached.
  ~Thread();

  bool joinable() const { return handle_.has_value(); }
  void Join();
  void Detach();
  int64_t CpuNs() const;

 private:
  void Start(std::function<void()> body);

  std::optional<pthread_t> handle_;
};

// These concern the calling thread. A name has at most 15 bytes.
void NameThread(const char* name);
int64_t ThreadCpuNs();
// It has no effect where only whole processes have a priority.
void SetThreadNiceness(int niceness);

// The cores on which the process may run, regardless of quotas.
int64_t AllowedCores();

}  // namespace metastore::os
