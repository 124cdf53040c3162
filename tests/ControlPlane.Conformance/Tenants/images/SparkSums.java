import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CountDownLatch;
import java.util.stream.LongStream;
import org.apache.spark.SparkEnv;
import org.apache.spark.api.java.JavaSparkContext;
import org.apache.spark.scheduler.SparkListener;
import org.apache.spark.scheduler.SparkListenerExecutorRemoved;
import scala.Tuple2;

/** Sums 1 to 30,000 by their remainder modulo 3, with a shuffle. */
public class SparkSums {
    private static final int PARTITIONS = 8;

    public static void main(String[] args) throws Exception {
        try (var spark = new JavaSparkContext()) {
            var executorLost = new CountDownLatch(1);
            spark.sc().addSparkListener(new SparkListener() {
                @Override
                public void onExecutorRemoved(SparkListenerExecutorRemoved event) {
                    executorLost.countDown();
                }
            });

            var mapTasks = spark.sc().<String>collectionAccumulator();
            var sums = spark.parallelize(LongStream.rangeClosed(1, 30_000).boxed().toList(), PARTITIONS)
                .mapPartitions(numbers -> {
                    mapTasks.add(SparkEnv.get().executorId());
                    return numbers;
                })
                .mapToPair(number -> new Tuple2<>(number % 3, number))
                .reduceByKey(Long::sum);

            // The lost executor takes its shuffle files with it, so Spark has to compute them again.
            if (spark.getConf().getBoolean("spark.sums.awaitExecutorLoss", false)) {
                sums.count();
                System.out.println("waiting for the loss of an executor");
                executorLost.await();
            }

            System.out.println("sums: " + new TreeMap<>(sums.collectAsMap()));
            System.out.println("executors: " + Set.copyOf(mapTasks.value()).size());
            System.out.println("recomputed: " + (mapTasks.value().size() > PARTITIONS));
        }
    }
}
