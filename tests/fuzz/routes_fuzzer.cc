// Command sequences give the same result by every route (tests/routes/routes.h).
#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <string>

#include "tests/fuzz/fuzzer.h"
#include "tests/routes/routes.h"

namespace {

// A failed CHECK ends in abort(), and the sequence that led to it is the first thing to read.
void PrintSequenceOnAbort() {
  static struct sigaction earlier {};
  struct sigaction action {};
  action.sa_handler = [](int signal) {
    metastore::routes::PrintCurrentRun();
    sigaction(signal, &earlier, nullptr);
    static_cast<void>(std::raise(signal));
  };
  sigaction(SIGABRT, &action, &earlier);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static const bool is_set_up = (PrintSequenceOnAbort(), true);
  FUZZ_CHECK(is_set_up);
  metastore::routes::CheckRoute(metastore::fuzz::Bytes(data, size));
  return 0;
}

extern "C" size_t LLVMFuzzerCustomMutator(uint8_t* data, size_t size, size_t max_size,
                                          unsigned seed) {
  metastore::Random random(seed);
  std::string input(metastore::fuzz::Bytes(data, size));
  // Otherwise the whole corpus would soon descend from a few sequences.
  if (random.OneIn(8)) input = metastore::routes::NewInput(random);
  for (uint64_t changes = 1 + random.Uniform(6); changes > 0; --changes) {
    metastore::routes::Mutate(random, &input);
  }
  // ROUTE is a row of the table in routes.cc, for a run that checks only that route.
  if (const char* route = std::getenv("ROUTE")) input[0] = static_cast<char>(route[0] - '0');
  size = std::min(input.size(), max_size);
  std::memcpy(data, input.data(), size);
  return size;
}
