// Watches a URL with Node's implementation of the browser's EventSource, and prints what happens:
//   node --experimental-eventsource event_source.js URL
'use strict';

const source = new EventSource(process.argv[2]);
// The timer of a reconnect does not keep Node running.
setTimeout(() => process.exit(1), 60000);
source.addEventListener('set', (event) => console.log(`set ${JSON.parse(event.data).key}`));
source.addEventListener('error', (event) => {
  if (event.data) console.log(JSON.parse(event.data).error);
  if (source.readyState === EventSource.CLOSED) {
    console.log('gave up');
    process.exit(1);
  }
});
