package foreign;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.IntegerDeserializer;
import org.apache.kafka.common.serialization.IntegerSerializer;

/** Takes the addresses of the brokers, and then steps such as `create`, `write 0 100`, `retain 7` and `read`. */
public class KafkaUser {
  static final String TOPIC = "orders";
  static final int PARTITIONS = 2;

  public static void main(String[] args) throws Exception {
    Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "enable.metrics.push", false);
    try (var admin = Admin.create(settings)) {
      for (var step : List.of(args).subList(1, args.length)) {
        var words = step.split(" ");
        switch (words[0]) {
          case "create" -> admin.createTopics(List.of(new NewTopic(TOPIC, PARTITIONS, (short) 2))).all().get();
          case "write" -> write(settings, Integer.parseInt(words[1]), Integer.parseInt(words[2]));
          case "retain" -> retain(admin, Duration.ofDays(Integer.parseInt(words[1])));
          case "read" -> System.out.println(read(settings));
          default -> throw new IllegalArgumentException(step);
        }
      }
    }
  }

  static void write(Map<String, Object> settings, int first, int end) throws Exception {
    try (var producer = new KafkaProducer<>(settings, new IntegerSerializer(), new IntegerSerializer())) {
      for (int n = first; n < end; n++) producer.send(new ProducerRecord<>(TOPIC, n % PARTITIONS, n, n)).get();
    }
  }

  static void retain(Admin admin, Duration time) throws Exception {
    var topic = new ConfigResource(ConfigResource.Type.TOPIC, TOPIC);
    var entry = new ConfigEntry("retention.ms", String.valueOf(time.toMillis()));
    admin.incrementalAlterConfigs(Map.of(topic, List.of(new AlterConfigOp(entry, AlterConfigOp.OpType.SET)))).all().get();
  }

  static List<Integer> read(Map<String, Object> settings) {
    var partitions = IntStream.range(0, PARTITIONS).mapToObj(n -> new TopicPartition(TOPIC, n)).toList();
    var values = new ArrayList<Integer>();
    try (var consumer = new KafkaConsumer<>(settings, new IntegerDeserializer(), new IntegerDeserializer())) {
      consumer.assign(partitions);
      consumer.seekToBeginning(partitions);
      var ends = consumer.endOffsets(partitions);
      while (partitions.stream().anyMatch(each -> consumer.position(each) < ends.get(each))) {
        for (var record : consumer.poll(Duration.ofSeconds(1))) values.add(record.value());
      }
    }
    values.sort(null);
    return values;
  }
}
