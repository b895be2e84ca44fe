// Preloaded into each launched service so that it cannot outlive the launcher. When the launcher exits or is
// killed, the standard input pipe closes and the service sends itself SIGTERM.

process.stdin.once('close', () => process.kill(process.pid, 'SIGTERM'));
process.stdin.on('error', () => {});
process.stdin.resume();
process.stdin.unref();
