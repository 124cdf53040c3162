import org.apache.hadoop.fs.Path;
import org.apache.spark.api.java.JavaSparkContext;
import scala.Tuple2;

/** Sums the numbers in /numbers by their remainder modulo 3 into /sums/ROUND, again and again until /stop exists. */
public class HdfsSums {
    private static final String HDFS = "hdfs://namenode-0.namenode.hdfs:8020";

    public static void main(String[] args) throws Exception {
        try (var spark = new JavaSparkContext()) {
            var stop = new Path(HDFS + "/stop");
            var isLast = false;
            for (var round = 1; !isLast; round++) {
                isLast = stop.getFileSystem(spark.hadoopConfiguration()).exists(stop);
                spark.textFile(HDFS + "/numbers", 4)
                    .map(Long::valueOf)
                    .mapToPair(number -> new Tuple2<>(number % 3, number))
                    .reduceByKey(Long::sum, 3)
                    .saveAsTextFile(HDFS + "/sums/" + round);
                System.out.println("finished round " + round);
            }
        }
    }
}
