#include "base/os/thread.h"

#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#include <ctime>
#include <system_error>
#include <thread>

#include "base/check.h"
#include "base/os/platform.h"

#if METASTORE_LINUX
#include <sys/prctl.h>
#endif
#ifdef __APPLE__
#include <mach/mach.h>
#endif

namespace metastore::os {
namespace {

void* RunBody(void* body) noexcept {
  (*std::unique_ptr<std::function<void()>>(static_cast<std::function<void()>*>(body)))();
  return nullptr;
}

int64_t NsOfClock(clockid_t clock) {
  timespec used{};
  CHECK_EQ(::clock_gettime(clock, &used), 0);
  return used.tv_sec * int64_t{1'000'000'000} + used.tv_nsec;
}

}  // namespace

void Thread::Start(std::function<void()> body) {
  pthread_attr_t attributes;
  CHECK_EQ(::pthread_attr_init(&attributes), 0);
  CHECK_EQ(::pthread_attr_setstacksize(&attributes, kThreadStackBytes), 0);
  auto* const owned = new std::function<void()>(std::move(body));
  const int error = ::pthread_create(&handle_.emplace(), &attributes, RunBody, owned);
  ::pthread_attr_destroy(&attributes);
  if (error == 0) return;
  handle_.reset();
  delete owned;
  throw std::system_error(error, std::generic_category());
}

Thread& Thread::operator=(Thread&& other) noexcept {
  CHECK(!joinable());
  handle_ = std::exchange(other.handle_, {});
  return *this;
}

Thread::~Thread() { CHECK(!joinable()); }

void Thread::Join() {
  CHECK_EQ(::pthread_join(handle_.value(), nullptr), 0);
  handle_.reset();
}

void Thread::Detach() { CHECK_EQ(::pthread_detach(std::exchange(handle_, {}).value()), 0); }

int64_t ThreadCpuNs() { return NsOfClock(CLOCK_THREAD_CPUTIME_ID); }

#ifdef __APPLE__
int64_t Thread::CpuNs() const {
  thread_basic_info_data_t info = {};
  mach_msg_type_number_t count = THREAD_BASIC_INFO_COUNT;
  ::thread_info(::pthread_mach_thread_np(handle_.value()), THREAD_BASIC_INFO,
                reinterpret_cast<thread_info_t>(&info), &count);
  return (int64_t{info.user_time.seconds} + info.system_time.seconds) * 1'000'000'000 +
         (int64_t{info.user_time.microseconds} + info.system_time.microseconds) * 1000;
}

void NameThread(const char* name) { ::pthread_setname_np(name); }
#else
int64_t Thread::CpuNs() const {
  clockid_t clock = 0;
  CHECK_EQ(::pthread_getcpuclockid(handle_.value(), &clock), 0);
  return NsOfClock(clock);
}
#endif

#if METASTORE_LINUX

void NameThread(const char* name) { ::prctl(PR_SET_NAME, name); }

void SetThreadNiceness(int niceness) {
  ::setpriority(PRIO_PROCESS, static_cast<id_t>(::gettid()), niceness);
}

int64_t AllowedCores() {
  cpu_set_t allowed;
  if (::sched_getaffinity(0, sizeof allowed, &allowed) == 0) return CPU_COUNT(&allowed);
  return std::thread::hardware_concurrency();
}

#else

#ifndef __APPLE__
void NameThread(const char* name) { ::pthread_setname_np(::pthread_self(), name); }
#endif
void SetThreadNiceness(int /*niceness*/) {}
int64_t AllowedCores() { return std::thread::hardware_concurrency(); }

#endif

}  // namespace metastore::os
