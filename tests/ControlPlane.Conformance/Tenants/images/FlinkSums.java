import java.util.TreeMap;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.java.tuple.Tuple2;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/** Sums a stream of 1 to 30,000 by their remainder modulo 3, with keyed state. */
public class FlinkSums {
    public static void main(String[] args) throws Exception {
        var sums = new TreeMap<Long, Long>();
        StreamExecutionEnvironment.getExecutionEnvironment().fromSequence(1, 30_000)
            .map(number -> Tuple2.of(number % 3, number)).returns(Types.TUPLE(Types.LONG, Types.LONG))
            .keyBy(pair -> pair.f0, Types.LONG)
            .sum(1)
            .executeAndCollect()
            .forEachRemaining(pair -> sums.put(pair.f0, pair.f1));
        System.out.println("sums: " + sums);
    }
}
