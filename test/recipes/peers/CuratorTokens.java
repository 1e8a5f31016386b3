import java.util.regex.Pattern;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.ExponentialBackoffRetry;

/** Waits for a lock, and prints its fencing token as docs/reference/rules/recovery.md describes. The argument names the servers. */
public class CuratorTokens {
  public static void main(String[] args) throws Exception {
    try (var client = CuratorFrameworkFactory.newClient(args[0], new ExponentialBackoffRetry(100, 5))) {
      client.start();
      var lock =
          new InterProcessMutex(client, "/lock") {
            long czxid() throws Exception {
              return client.checkExists().forPath(getLockPath()).getCzxid();
            }
          };
      lock.acquire();
      var json = new String(client.getData().forPath("/zookeeper/conclave-tokens"));
      var offset = Pattern.compile("\"offset\":\"(\\d+)\"").matcher(json).results().findFirst().get().group(1);
      System.out.println("token " + (lock.czxid() + Long.parseLong(offset)));
      lock.release();
    }
  }
}
