package foreign;

import java.util.List;
import javax.net.ssl.SSLContext;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.ssl.SslBundles;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.context.annotation.Bean;
import org.springframework.http.client.SimpleClientHttpRequestFactory;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestClient;

/** An ordinary service. Its class path decides whether it uses Consul, Eureka or ZooKeeper. */
@EnableAutoConfiguration
@RestController
public class Service {
  @Value("${spring.application.name}") String name;
  @Autowired RestClient.Builder rest;
  @Autowired DiscoveryClient discovery;

  public static void main(String[] args) {
    SpringApplication.run(Service.class, args);
    System.out.println("ready");
  }

  @Bean
  @LoadBalanced
  static RestClient.Builder rest(SslBundles bundles) {
    SSLContext.setDefault(bundles.getBundle("test").createSslContext());
    return RestClient.builder().requestFactory(new SimpleClientHttpRequestFactory());
  }

  @GetMapping("/name")
  String name() {
    return name;
  }

  @GetMapping("/call/{service}")
  String call(@PathVariable String service) {
    try {
      return rest.build().get().uri("http://" + service + "/name").retrieve().body(String.class);
    } catch (RuntimeException error) {
      return error.toString();
    }
  }

  @GetMapping(path = "/facts/{service}", produces = "application/json")
  List<?> facts(@PathVariable String service) {
    var instance = discovery.getInstances(service).get(0);
    return List.of(instance.getUri(), instance.getMetadata());
  }
}
