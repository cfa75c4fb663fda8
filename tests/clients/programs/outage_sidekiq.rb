# Sidekiq after an outage: ruby outage_sidekiq.rb PORT JOBS JOB_BYTES. See ../outage.py.
ENV['REDIS_URL'] ||= "redis://127.0.0.1:#{ARGV[0]}"
require 'sidekiq'
require 'sidekiq/api'
require 'sidekiq/scheduled'
require 'tempfile'

BEFORE_7 = Sidekiq::VERSION.to_i < 7
Redis.silence_deprecations = true if BEFORE_7

class Note
  include Sidekiq::Worker
  def perform(name, _padding) = File.open(ENV['JOB_JOURNAL'], 'a') { |file| file.syswrite("#{name}\n") }
end

Sidekiq.configure_server do |config|
  config.logger.level = Logger::FATAL
  config.error_handlers << ->(error, *) { warn(error.full_message) || exit!(1) }
  # Sidekiq's own poller would wait for some seconds first.
  config.on(:startup) do
    Thread.new { Sidekiq::Scheduled::Enq.new(*([config] unless BEFORE_7)).enqueue_jobs }
  end
end

if __FILE__ == $PROGRAM_NAME
  share = Integer(ARGV[1]) / 4
  padding = 'd' * Integer(ARGV[2])
  (0...share).each_slice(200) do |numbers|
    args = ->(kind) { numbers.map { |n| ["#{kind} #{n}", padding] } }
    Sidekiq::Client.push_bulk('class' => Note, 'args' => args['waiting'])
    Sidekiq::Client.push_bulk('class' => Note, 'args' => args['due'], 'at' => Time.now.to_f - 60)
    # Sidekiq keeps no completed jobs, but it keeps those that it has given up.
    { 'failed' => Sidekiq::RetrySet.new, 'dead' => Sidekiq::DeadSet.new }.each do |kind, set|
      args[kind].each do |one|
        set.schedule(Time.now + 3600, 'class' => 'Note', 'args' => one, 'queue' => 'default',
                                      'jid' => SecureRandom.hex(12), 'retry_count' => 1)
      end
    end
  end

  journal = Tempfile.new
  began = Time.now
  worker = spawn({ 'JOB_JOURNAL' => journal.path }, 'sidekiq', '-r', File.expand_path(__FILE__), '-c', '8', out: :err)
  begin
    Sidekiq::DeadSet.new.clear
    Sidekiq::RetrySet.new.retry_all
    until File.readlines(journal.path).size >= 3 * share
      abort 'sidekiq has exited' if Process.wait(worker, Process::WNOHANG)
      sleep 0.1
    end
    puts Time.now - began
  ensure
    Process.kill('TERM', worker)
    Process.wait(worker)
  end
  runs = File.readlines(journal.path)
  abort "#{runs.size} runs of #{3 * share} jobs" unless [runs.size, runs.uniq.size] == [3 * share] * 2
end
