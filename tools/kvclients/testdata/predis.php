<?php
// Clients of Predis. See roles_test.go for the arguments and the output.
require 'Predis/Autoloader.php';
Predis\Autoloader::register();
error_reporting(E_ALL & ~E_DEPRECATED);

$sentinels = array_map(fn($a) => "tcp://$a?timeout=1&read_write_timeout=1", explode(',', $argv[1]));
$options = ['replication' => 'sentinel', 'service' => 'mymaster',
    'parameters' => ['timeout' => 1, 'read_write_timeout' => 1]];
$clients = [];
for (;; usleep(100000)) {
    foreach (['predis', 'predis-replica'] as $name) {
        try {
            $client = $clients[$name] ??= new Predis\Client($sentinels, $options);
            $client->get('predis'); // from a replica, whose ROLE it checks, until it has written
            if ($name === 'predis') {
                $client->incr('predis');
            }
            $info = $client->getConnection()->getCurrent()->executeCommand(
                Predis\Command\RawCommand::create('INFO', 'replication'));
            preg_match('/role:(\w+).*paxoskv_node:(\d+)/s', $info, $found);
            $wanted = $name === 'predis' ? 'master' : 'slave';
            echo $found[1] === $wanted ? "$name $found[2]\n" : "$name error it uses a $found[1]\n";
        } catch (Throwable $e) {
            echo "$name error {$e->getMessage()}\n";
            unset($clients[$name]); // a client tries each Sentinel once in its life
        }
    }
}
