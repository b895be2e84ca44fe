// Builds the benchmark helpers' fixed reply. Parses the facts only to do as much work as a real helper.

export function reply({ identity, inventory }) {
  const { facts } = JSON.parse(inventory);
  if (facts.fqdn !== identity) throw new Error(`fqdn fact ${facts.fqdn} does not match identity ${identity}`);
  return {
    configuration: {
      'plugin.choria.server.provision': 'false',
      'plugin.choria.broker_urls': 'nats://broker1.example.net:4222,nats://broker2.example.net:4222',
      'plugin.security.provider': 'choria',
      collectives: 'mcollective,site',
      registerinterval: '300',
      registration: 'file_content',
      classesfile: '/opt/site/classes.txt',
      loglevel: 'info',
    },
  };
}
