using BenchmarkDotNet.Attributes;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Kernels;

namespace ControlPlane.Benchmarks.Schedulers;

/// <summary>
/// Benchmarks one pod's scan of all nodes: three resources, all rows eligible, and half with enough capacity. See
/// docs/internals/performance.md.
/// </summary>
[MemoryDiagnoser]
public class KernelBenchmarks
{
    private const int OperationCount = 100;

    private readonly long[][] _free = new long[3][];
    private readonly int[][] _shortFree = new int[3][];
    private readonly (long[] Amounts, int[] Short)[] _requests = new (long[], int[])[OperationCount];
    private byte[] _eligible = [];

    [Params(10_000)]
    public int RowCount { get; set; }

    [GlobalSetup]
    public void Setup()
    {
        var random = new Random(1);
        var length = BestFit.Padded(RowCount);
        AmountColumn[] columns =
        [
            Column(64_000, () => random.Next(0, 64_000)),
            Column(256L << 30, () => random.NextInt64(0, 256L << 10) << 20),
            Column(110, () => random.Next(0, 110)),
        ];
        for (var column = 0; column < columns.Length; column++)
        {
            _free[column] = columns[column].Exact;
            _shortFree[column] = columns[column].Coarse;
        }

        _eligible = new byte[length / 8];
        Array.Fill(_eligible, byte.MaxValue);
        for (var pod = 0; pod < OperationCount; pod++)
        {
            long[] request = [random.Next(1, 40) * 500, random.NextInt64(1, 80) << 30, 1];
            _requests[pod] = (request, [.. columns.Zip(request, (column, amount) => column.CoarseOf(amount))]);
        }

        AmountColumn Column(long most, Func<long> value)
        {
            var column = new AmountColumn(length, isScaled: true);
            column.Scale(most);
            for (var row = 0; row < length; row++) column.Set(row, value());
            return column;
        }
    }

    [Benchmark(OperationsPerInvoke = OperationCount, Baseline = true)]
    public long ChooseScalar()
    {
        var result = 0L;
        foreach (var (request, shortRequest) in _requests)
        {
            result = result * 31 + BestFitScalar.Choose(
                new(_free, request, _shortFree, shortRequest, true), _eligible, 0, RowCount, false, out _);
        }

        return result;
    }

    [Benchmark(OperationsPerInvoke = OperationCount)]
    public long ChooseVector()
    {
        var result = 0L;
        foreach (var (request, shortRequest) in _requests)
        {
            result = result * 31 + BestFitVector.Choose(
                new(_free, request, _shortFree, shortRequest, true), _eligible, 0, RowCount, false, out _);
        }

        return result;
    }
}
