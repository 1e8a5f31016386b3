{{- define "conclave.zooCfg" -}}
dataDir=/data
tickTime=2000
initLimit=10
syncLimit=5
connectToLearnerMasterLimit=2
extendedTypesEnabled=true
autopurge.snapRetainCount=3
autopurge.purgeInterval=1
maxResponseCacheSize=32
maxClientCnxns=200
4lw.commands.whitelist=conf,cons,isro,mntr,ruok,srvr,stat
admin.enableServer=false
reconfigEnabled=false
standaloneEnabled=false

# Closing a TLS connection to a silent server must not block the leader's pings, which keep sessions alive.
leader.closeSocketAsync=true
learner.closeSocketAsync=true

# Linux probes an idle connection of the election only after net.ipv4.tcp_keepalive_time, which is two hours by default.
# So a server without a quorum also gets new connections from run-server.sh.
tcpKeepAlive=true

# A follower gives a late leader up after half a second, and votes again. That leader must not wait for it until initLimit.
leader.maxTimeToWaitForEpoch=2000

# An empty server does not vote, unless run-server.sh finds that all servers are empty.
db.autocreate=false

# The name of a new pod resolves late, and at first to the address of the old pod.
quorumListenOnAllIPs=true
electionPortBindRetry=0

# There is no plain port, and each client needs a certificate.
secureClientPort=2281
serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory
ssl.keyStore.location=/tmp/server.pem
ssl.trustStore.location=/etc/zookeeper/server/ca.crt
ssl.trustStore.type=PEM
ssl.clientAuth=need

# The quorum has an authority that signs only servers. So names need no check, which would depend on reverse DNS.
sslQuorum=true
ssl.quorum.keyStore.location=/tmp/quorum.pem
ssl.quorum.trustStore.location=/etc/zookeeper/quorum/ca.crt
ssl.quorum.trustStore.type=PEM
ssl.quorum.clientAuth=need
ssl.quorum.hostnameVerification=false
{{ range $i, $host := include "conclave.servers" . | splitList " " }}
server.{{ add1 $i }}={{ $host }}:2888:3888
{{- end }}
{{- end }}
