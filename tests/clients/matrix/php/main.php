<?php
// The PHP programs of the client matrix. programs.py describes the arguments and the output.
// PHP has no threads, so the writer and the subscriber are child processes.

const CHANNEL = "{b}news";
const PAUSE_US = 100_000;

function write_forever(string $mode, string $library): never {
    for ($number = 1; ; $number++) {
        $key = ["{a}", "{b}"][$number % 2] . $library;
        try {
            with_redis($mode, fn($redis) => push($redis, $key, $number));
            echo "$library ok $number\n";
        } catch (Exception $error) {
            echo "$library error $number " . json_encode($error->getMessage()) . "\n";
        }
        usleep(PAUSE_US);
    }
}

function listen_forever(string $mode, string $library): never {
    $print = function (string $text) use ($library): void {
        echo "$library message $text\n";
    };
    while (true) {
        try {
            listen(connect($mode), CHANNEL, $print);
        } catch (Exception $error) {
            error_log($error->getMessage());
        }
        usleep(PAUSE_US);
    }
}

[, $mode, $library] = $argv;
require __DIR__ . "/with_" . strtolower($library) . ".php";
$children = [];
foreach (["write_forever", "listen_forever"] as $task) {
    $child = pcntl_fork();
    if ($child < 0) throw new RuntimeException("fork failed");
    if ($child === 0) $task($mode, $library);
    $children[] = $child;
}
stream_get_contents(STDIN);
foreach ($children as $child) posix_kill($child, SIGKILL);
