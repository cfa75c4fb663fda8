# The Ruby program of the client matrix. programs.py describes the arguments and the output.
require "openssl"
require "redis"

CHANNEL = "{b}news"
PAUSE_S = 0.1
ERRORS = [Redis::BaseError, SystemCallError, IOError, OpenSSL::SSL::SSLError].freeze

# begin redis-rb
def connect(mode)
  hosts = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]
  options = { connect_timeout: 1, read_timeout: 3, write_timeout: 3 }
  return Redis.new(host: "10.0.0.9", port: 6379, **options) if mode == "address"
  if mode == "sentinel"
    sentinels = hosts.map { |host| { host: host, port: 26379 } }
    return Redis.new(url: "redis://mymaster", sentinels: sentinels, **options,
                     reconnect_attempts: 5, reconnect_delay: 0.1, reconnect_delay_max: 0.5)
  end
  start = mode == "tls" ? "rediss://app:secret@" : "redis://"
  Redis.new(cluster: hosts.map { |host| "#{start}#{host}:6379" }, **options)
end

# Pass one command, as in: with_retry { redis.get("greeting") }
def with_retry
  yield
rescue Redis::CannotConnectError
  yield  # A cluster client has now read the slots again.
end
# end redis-rb

def report(*words)
  $stdout.syswrite("redis-rb #{words.join(' ')}\n")
end

def write_forever(mode)
  redis = connect(mode)
  (1..).each do |number|
    begin
      with_retry { redis.rpush("#{['{a}', '{b}'][number % 2]}redis-rb", number) }
      report("ok", number)
    rescue *ERRORS => error
      report("error", number, error.inspect.dump)
    end
    sleep PAUSE_S
  end
end

def listen_forever(mode)
  loop do
    redis = connect(mode)
    redis.subscribe(CHANNEL) { |on| on.message { |_, text| report("message", text) } }
  rescue *ERRORS => error
    warn error.inspect
    redis&.close
    sleep PAUSE_S
  end
end

Thread.abort_on_exception = true
mode = ARGV.first
Thread.new { write_forever(mode) }
Thread.new { listen_forever(mode) }
$stdin.read
exit!(0)
