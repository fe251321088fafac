import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import org.apache.kafka.clients.admin.NewTopic;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.BackOff;
import org.springframework.kafka.annotation.DltHandler;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.annotation.RetryableTopic;
import org.springframework.kafka.config.TopicBuilder;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.scheduling.TaskScheduler;
import org.springframework.scheduling.concurrent.ThreadPoolTaskScheduler;

/** Spring Boot applications with Spring for Apache Kafka. */
public class Spring {
    static final List<String> HANDLED = new CopyOnWriteArrayList<>();

    @EnableAutoConfiguration
    static class Topics {
        @Bean
        TaskScheduler scheduler() {
            return new ThreadPoolTaskScheduler();
        }

        @Bean
        NewTopic topic(@Value("${topic}") String name, @Value("${partitions:1}") int partitions,
            @Value("${retention:3600000}") String retention) {
            return TopicBuilder.name(name).partitions(partitions).config("retention.ms", retention).build();
        }
    }

    static class Retries {
        @RetryableTopic(attempts = "${attempts}", backOff = @BackOff(delay = 100))
        @KafkaListener(topics = "${topic}", groupId = "${topic}")
        void handle(String value) {
            HANDLED.add(value);
            if (value.equals("bad")) {
                throw new IllegalStateException("The order can't be processed");
            }
        }

        @DltHandler
        void dead(String value) {
            HANDLED.add("dead letter");
        }
    }

    private static ConfigurableApplicationContext start(Server server, List<Class<?>> sources, String... settings) {
        return new SpringApplicationBuilder(sources.toArray(Class[] ::new))
            .properties(settings)
            .properties("spring.kafka.bootstrap-servers=" + server.bootstrap, "topic=" + server.name("t"),
                "spring.kafka.consumer.auto-offset-reset=earliest")
            .run();
    }

    @SuppressWarnings("unchecked")
    private static void retry(Server server, int attempts) throws Exception {
        try (var context = start(server, List.of(Topics.class, Retries.class), "attempts=" + attempts)) {
            KafkaTemplate<String, String> template = context.getBean(KafkaTemplate.class);
            template.send(server.name("t"), "bad").get();
            template.send(server.name("t"), "good").get();
            Expect.eventually("the calls of the listener",
                Map.of("good", 1, "bad", attempts, "dead letter", 1).toString(), 90,
                ()
                    -> Map.of("good", count("good"), "bad", count("bad"), "dead letter", count("dead letter"))
                        .toString());
        }
    }

    private static int count(String value) {
        return Collections.frequency(HANDLED, value);
    }

    @Program("spring-retry-topics")
    static void retryTopics(Server server) throws Exception {
        retry(server, 4);
    }

    /** Spring adds headers to a record with each attempt. */
    @Program("spring-many-retries")
    static void manyRetries(Server server) throws Exception {
        retry(server, 25);
    }

    @Program("spring-admin-partitions")
    static void morePartitions(Server server) throws Exception {
        start(server, List.of(Topics.class), "partitions=2").close();
        start(server, List.of(Topics.class), "partitions=5").close();
        Expect.eventually("partitions", 5, 10, () -> server.partitions(server.name("t")));
    }

    @Program("spring-admin-configs")
    static void otherConfigs(Server server) throws Exception {
        start(server, List.of(Topics.class)).close();
        start(server, List.of(Topics.class), "retention=7200000", "spring.kafka.admin.modify-topic-configs=true")
            .close();
        Expect.eventually(
            "retention.ms", "7200000", 10, () -> server.configOf(server.name("t")).get("retention.ms").value());
    }
}
