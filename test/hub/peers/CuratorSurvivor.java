import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryForever;
import org.apache.curator.x.discovery.ServiceDiscoveryBuilder;
import org.apache.curator.x.discovery.ServiceInstance;

/**
 * Holds a lock until it discovers the instance `late`. Meanwhile it waits for another lock, and for an election. The files of a
 * folder show whose turn it is. Arguments: the servers, and that folder.
 */
public class CuratorSurvivor {
  public static void main(String[] args) throws Exception {
    var folder = Path.of(args[1]);
    var client = CuratorFrameworkFactory.newClient(args[0], 120_000, 120_000, new RetryForever(100));
    client.start();
    var held = new InterProcessMutex(client, "/held/curator");
    held.acquire();

    var own = ServiceInstance.<Void>builder().name("peers").id("curator").address("127.0.0.1").port(1).build();
    var discovery =
        ServiceDiscoveryBuilder.builder(Void.class).client(client).basePath("/services").thisInstance(own).build();
    discovery.start();
    var provider = discovery.serviceProviderBuilder().serviceName("peers").build();
    provider.start();

    inThread(() -> {
      var lock = new InterProcessMutex(client, "/lock");
      lock.acquire();
      System.out.println("lock " + Files.readString(folder.resolve("lock")));
      lock.release();
      return null;
    });
    inThread(() -> {
      try (var latch = new LeaderLatch(client, "/election")) {
        latch.start();
        latch.await();
        System.out.println("election " + Files.readString(folder.resolve("election")));
      }
      return null;
    });

    while (provider.getAllInstances().stream().noneMatch(instance -> instance.getId().equals("late"))) Thread.sleep(20);
    Files.writeString(folder.resolve("curator"), "released");
    held.release();
    Thread.sleep(Long.MAX_VALUE);
  }

  private static void inThread(Callable<Void> work) {
    Executors.newSingleThreadExecutor().submit(() -> {
      try {
        work.call();
      } catch (Exception error) {
        error.printStackTrace();
        System.exit(1);
      }
    });
  }
}
