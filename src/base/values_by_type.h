// ValuesByType: a copyable set with one value of each type. It lets the centre carry the structs of
// features that it does not know.
#pragma once

#include <any>
#include <map>
#include <typeindex>

namespace metastore {

class ValuesByType {
 public:
  // A value that was never changed is default-constructed.
  template <class T>
  const T& Get() const {
    static const T& unset = *new T();  // never destroyed, because threads may outlive main
    const auto found = values_.find(typeid(T));
    return found == values_.end() ? unset : std::any_cast<const T&>(found->second);
  }
  template <class T>
  T& Edit() {
    return std::any_cast<T&>(values_.try_emplace(typeid(T), T()).first->second);
  }

 private:
  std::map<std::type_index, std::any> values_;
};

}  // namespace metastore
