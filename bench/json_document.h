// JSON documents like the user records of a web application, for {json} in load.cc.
//
// Every document has exactly the requested size, because load.cc overwrites its requests in place.
// The text of the last field takes up what the other fields leave.

#pragma once

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <vector>

class JsonDocuments {
 public:
  static constexpr size_t kMinBytes = 16;

  explicit JsonDocuments(uint64_t seed) : state_(seed) {}

  // Writes a document of `size` bytes, at least kMinBytes. Fields that do not fit are left out.
  void Write(char* out, size_t size) {
    constexpr std::string_view kLastField = R"("bio":")";
    constexpr std::string_view kEnd = R"("})";
    first_name_ = Pick(first_names_);
    last_name_ = Pick(last_names_);
    text_ = "{";
    for (std::string_view field : kFields) {
      const size_t before = text_.size();
      Expand(field);
      if (text_.size() + kLastField.size() + kEnd.size() > size) {
        text_.resize(before);
        break;
      }
    }
    text_ += kLastField;
    while (text_.size() < size) Expand("%w ");
    text_.resize(size - kEnd.size());
    text_ += kEnd;
    std::memcpy(out, text_.data(), size);
  }

 private:
  using Words = std::vector<std::string_view>;

  // AppendSlot defines the letters after a percent sign.
  static constexpr std::string_view kFields[] = {
      R"("id":%1%9%9%9%9%9%9%9,)",
      R"("name":"%f %l",)",
      R"("email":"%f.%l%9%9@%d",)",
      R"("created_at":"202%5-0%1-%2%1T%2%3:%5%9:%5%9Z",)",
      R"("session":"%x%x-%x-%x-%x-%x%x%x",)",
      R"("avatar":"%x%x%x%x%x%x%x%x%x%x.png",)",
      R"("plan":"%p",)",
      R"("active":%b,)",
      R"("address":{"street":"%1%9 %s Street","city":"%c","zip":"%9%9%9%9%9"},)",
      R"("visits":%1%9,)",
      R"("balance":%1%9%9.%9%9,)",
      R"("last_seen":17%9%9%9%9%9%9%9%9,)",
      R"("tags":["%w","%w"],)",
  };

  static Words Split(std::string_view text) {
    Words words;
    for (size_t begin = 0, end = 0; begin < text.size(); begin = end + 1) {
      end = std::min(text.find(' ', begin), text.size());
      words.push_back(text.substr(begin, end - begin));
    }
    return words;
  }

  void Expand(std::string_view pattern) {
    for (size_t i = 0; i < pattern.size(); ++i) {
      if (pattern[i] == '%') {
        AppendSlot(pattern[++i]);
      } else {
        text_ += pattern[i];
      }
    }
  }

  void AppendSlot(char slot) {
    switch (slot) {
      case 'f':
        text_ += first_name_;
        break;
      case 'l':
        text_ += last_name_;
        break;
      case 's':
        text_ += Pick(last_names_);
        break;
      case 'd':
        text_ += Pick(domains_);
        break;
      case 'p':
        text_ += Pick(plans_);
        break;
      case 'c':
        text_ += Pick(cities_);
        break;
      case 'w':
        text_ += Pick(words_);
        break;
      case 'b':
        text_ += Below(4) == 0 ? "false" : "true";
        break;
      case 'x':
        for (int i = 0; i < 4; ++i) text_ += "0123456789abcdef"[Below(16)];
        break;
      case '1':  // a digit other than 0
        text_ += static_cast<char>('1' + Below(9));
        break;
      default:  // a digit from 0 to `slot`
        text_ += static_cast<char>('0' + Below(static_cast<size_t>(slot - '0') + 1));
    }
  }

  std::string_view Pick(const Words& words) { return words[Below(words.size())]; }

  // Knuth's linear congruential generator, of which only the high bits are random enough.
  size_t Below(size_t limit) {
    state_ = state_ * 6364136223846793005 + 1442695040888963407;
    return ((state_ >> 32) * limit) >> 32;
  }

  const Words first_names_ = Split(
      "Aisha Alice Amir Ana Ben Carlos Chen Chloe Daniel David Elena Emma Fatima Felix Grace Hana "
      "Hugo Ines Ivan James Julia Kenji Lars Laura Leo Lucia Maria Mark Mei Nadia Noah Olga Omar "
      "Paul Priya Rahul Rosa Sam Sara Sofia Tom Victor Wei Yuki Yusuf Zoe");
  const Words last_names_ = Split(
      "Adams Ahmed Andersson Baker Brown Chen Clark Cohen Costa Davis Dubois Evans Fischer Garcia "
      "Gupta Hansen Hill Ivanov Jackson Johnson Khan Kim Kowalski Lee Lopez Martin Meyer Miller "
      "Moreau Murphy Nguyen Novak Okafor Patel Rossi Sato Schmidt Silva Singh Smith Tanaka Taylor "
      "Walker Wang Williams Wilson Yilmaz Zhang");
  const Words domains_ = Split("example.com example.org example.net mail.example shop.example");
  const Words plans_ = Split("free free free trial standard standard premium enterprise");
  const Words cities_ = Split(
      "Amsterdam Austin Bangalore Barcelona Berlin Boston Cairo Chicago Denver Dublin Istanbul "
      "Lagos Lisbon London Lyon Madrid Melbourne Milan Mumbai Munich Nairobi Osaka Oslo Paris "
      "Prague Seattle Seoul Singapore Stockholm Tokyo Toronto Warsaw");
  const Words words_ = Split(
      "a about after and art at based books building business city coffee community company "
      "cooking customer cycling data design developer director dogs editor engineer enjoys family "
      "fan films food football for former founder friends from games garden health hiking history "
      "home in interested learning life likes lives local loves manager marketing mountains music "
      "my nature new news of on open parent people photography product projects reading research "
      "running sales school science senior small software sports student support teacher team "
      "technology the things to travel university video weekend who with working world writer "
      "years");
  uint64_t state_;
  std::string_view first_name_;
  std::string_view last_name_;
  std::string text_;
};
