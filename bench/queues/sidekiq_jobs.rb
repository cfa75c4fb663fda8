# Sidekiq's producer and worker, a process each. drive.py describes the arguments, input and output.
require 'sidekiq'

Redis.silence_deprecations = true if Sidekiq::VERSION.to_i < 7

def now_ms = Process.clock_gettime(Process::CLOCK_MONOTONIC, :float_millisecond)

class Empty
  include Sidekiq::Worker
  def perform(number, enqueued_ms) = $stdout.syswrite("#{number} #{now_ms - enqueued_ms}\n")
end

Sidekiq.configure_server { |config| config.logger = Sidekiq::Logger.new($stderr, level: :warn) }

if __FILE__ == $PROGRAM_NAME
  port, queue, concurrency = ARGV
  ENV['REDIS_URL'] = "redis://127.0.0.1:#{port}"
  spawn('sidekiq', '-r', File.expand_path(__FILE__), '-q', queue, '-c', concurrency, in: File::NULL)
  $stdin.each_line do |line|
    first, count = line.split.map(&:to_i)
    args = Array.new(count) { |i| [first + i, now_ms] }
    Sidekiq::Client.push_bulk('class' => Empty, 'queue' => queue, 'args' => args)
  end
end
