#include "tests/cluster/coordination_model.h"

#include <algorithm>
#include <optional>
#include <sstream>
#include <utility>

namespace metastore::cluster_test::model {
namespace {

struct Object {
  std::string value = kNoValue;
  std::string owner = kNoValue;
  int64_t number = 0;  // the last revision or token that a client has seen
  bool number_is_current = false;
  int64_t expires_ns = 0;
};

bool IsKnown(const Operation& operation) { return operation.return_ns != Operation::kUnknown; }

bool Returns(const Operation& operation, const std::optional<std::string>& result) {
  return !IsKnown(operation) || operation.result == result;
}

bool ReturnsNumber(const Operation& operation, Object* object) {
  if (!IsKnown(operation)) return true;
  if (!operation.result) return false;
  const int64_t before = std::exchange(object->number, std::stoll(*operation.result));
  return std::exchange(object->number_is_current, true) ? object->number == before
                                                        : object->number > before;
}

// The lock expires only when an operation cannot be explained otherwise.
Operation::Step MakeStep(const std::function<bool(const Operation&, Object*)>& apply) {
  return [apply](const Operation& operation, std::optional<std::string>* state) {
    Object before;
    if (*state) {
      std::istringstream(**state) >> before.value >> before.owner >> before.number >>
          before.number_is_current >> before.expires_ns;
    }
    Object after = before;
    if (!apply(operation, &after)) {
      after = before;
      after.owner = kNoValue;
      if (operation.return_ns < before.expires_ns || !apply(operation, &after)) return false;
    }
    std::ostringstream text;
    text << after.value << ' ' << after.owner << ' ' << after.number << ' '
         << after.number_is_current << ' ' << after.expires_ns;
    *state = text.str();
    return true;
  };
}

}  // namespace

Operation::Step Revision() {
  return MakeStep([](const Operation& operation, Object* key) {
    return key->value == kNoValue ? Returns(operation, "0") : ReturnsNumber(operation, key);
  });
}

Operation::Step SwapIfRevision(int64_t revision, const std::string& value) {
  return MakeStep([=](const Operation& operation, Object* key) {
    const bool holds =
        key->value == kNoValue ? revision == 0 : key->number_is_current && key->number == revision;
    if (!holds) return Returns(operation, {});
    key->number_is_current = false;
    return Returns(operation, std::exchange(key->value, value));
  });
}

Operation::Step Delete() {
  return MakeStep([](const Operation& operation, Object* key) {
    return Returns(operation, std::exchange(key->value, kNoValue) == kNoValue ? "0" : "1");
  });
}

Operation::Step Acquire(const std::string& owner, int64_t ttl_ns) {
  return MakeStep([=](const Operation& operation, Object* lock) {
    // An unanswered request succeeds. If it did not, the checker places it last.
    if (lock->owner != kNoValue && IsKnown(operation)) return Returns(operation, {});
    lock->owner = owner;
    lock->number_is_current = false;
    lock->expires_ns = operation.call_ns + ttl_ns;
    return ReturnsNumber(operation, lock);
  });
}

Operation::Step Renew(const std::string& owner, int64_t ttl_ns) {
  return MakeStep([=](const Operation& operation, Object* lock) {
    if (lock->owner != owner) return Returns(operation, {});
    lock->expires_ns = std::max(lock->expires_ns, operation.call_ns + ttl_ns);
    return ReturnsNumber(operation, lock);
  });
}

Operation::Step Release(const std::string& owner) {
  return MakeStep([=](const Operation& operation, Object* lock) {
    if (lock->owner != owner) return Returns(operation, "0");
    lock->owner = kNoValue;
    return Returns(operation, "1");
  });
}

Operation::Step Owner() {
  return MakeStep([](const Operation& operation, Object* lock) {
    return !IsKnown(operation) || operation.result.value_or(kNoValue) == lock->owner;
  });
}

Operation::Step SwapIfLocked(int64_t token, const std::string& value) {
  return MakeStep([=](const Operation& operation, Object* lock) {
    const bool holds = lock->owner != kNoValue && lock->number_is_current && lock->number == token;
    return holds ? Returns(operation, std::exchange(lock->value, value)) : Returns(operation, {});
  });
}

}  // namespace metastore::cluster_test::model
