# The jobs of sidekiq_jobs.py: sidekiq loads this file, and `ruby sidekiq_jobs.rb COUNT` queues them.
require 'sidekiq'
require 'sidekiq/api'
require 'sidekiq/scheduled'

# From version 7 on, Sidekiq has another client library, and its scheduler takes the configuration.
BEFORE_7 = Sidekiq::VERSION.to_i < 7
Redis.silence_deprecations = true if BEFORE_7

def journal(line)
  File.open(ENV['JOB_JOURNAL'], 'a') { |file| file.syswrite("#{line}\n") }
end

class Plain
  include Sidekiq::Worker
  def perform(number) = journal("plain #{number}")
end

class FailOnce
  include Sidekiq::Worker
  sidekiq_options retry: 3
  def perform(number)
    journal("fail #{number}")
    raise 'as planned' if File.readlines(ENV['JOB_JOURNAL'], chomp: true).count("fail #{number}") == 1
  end
end

Sidekiq.configure_server do |config|
  config.logger.level = Logger::FATAL
  # Sidekiq itself begins to look for what is due after some seconds, and tries again after 15.
  config.on(:startup) do
    Thread.new do
      loop do
        Sidekiq::RetrySet.new.retry_all
        Sidekiq::Scheduled::Enq.new(*([config] unless BEFORE_7)).enqueue_jobs
        sleep 0.2
      end
    rescue StandardError => error
      warn error.full_message
      exit!(1)
    end
  end
end

if __FILE__ == $PROGRAM_NAME
  count = Integer(ARGV[0])
  half = count / 2
  half.times { |i| Plain.perform_async(i) }
  Sidekiq::Client.push_bulk('class' => Plain, 'args' => (half...count).map { |i| [i] })
  5.times { |i| FailOnce.perform_async(i) }
  5.times { |i| Plain.perform_in(1, count + i) }
end
