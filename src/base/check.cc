#include "base/check.h"

#include <cstdio>
#include <cstdlib>

#include "base/dry_run.h"
#include "base/last_words.h"
#include "base/unwind.h"

namespace metastore {
namespace {
void (*check_failed_sink)(const std::string&) = nullptr;

void SayLastWords(const std::string& line) {
  if (check_failed_sink != nullptr) {
    check_failed_sink(line);
  } else {
    std::fprintf(stderr, "%s\n", line.c_str());
    std::fflush(stderr);
  }
}
}  // namespace

void SetCheckFailedSink(void (*sink)(const std::string& line)) { check_failed_sink = sink; }

void CheckFailed(const char* file, int line, const std::string& message) {
  if (DryRun::active()) throw unwind::DataMissing();
  SayLastWords(std::string(file) + ":" + std::to_string(line) + ": CHECK failed: " + message);
  std::abort();
}

void EndProcess(int exit_code, const std::string& sentence) {
  SayLastWords(sentence);
  std::_Exit(exit_code);
}

}  // namespace metastore
