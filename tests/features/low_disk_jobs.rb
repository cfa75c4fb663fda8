# PORT add: adds Sidekiq jobs until one is refused. PORT work: runs jobs. Each prints their numbers.
require 'securerandom'
require 'sidekiq'

Redis.silence_deprecations = true if Sidekiq::VERSION.to_i < 7

class Job
  include Sidekiq::Worker
  def perform(number, _text) = $stdout.syswrite("#{number}\n")
end

# The heartbeat fails until there is space.
Sidekiq.configure_server { |config| config.logger = Sidekiq::Logger.new($stderr, level: :fatal) }

if __FILE__ == $PROGRAM_NAME
  port, mode = ARGV
  ENV['REDIS_URL'] = "redis://127.0.0.1:#{port}"
  exec('sidekiq', '-r', File.expand_path(__FILE__), '-c', '4') if mode == 'work'
  (0..).each do |number|
    Job.perform_async(number, SecureRandom.base64(30_000))
    puts number
    sleep 0.004
  rescue StandardError => e
    raise unless e.message.match?(/MISCONF|EXECABORT/)
    break
  end
end
