namespace ControlPlane.Tests.Fuzzing;

/// <summary>Feeds mutated inputs to our own parsers. Set <c>PROPERTY_SEED</c> to try other inputs.</summary>
public sealed class ParserFuzzTests
{
    private const long AllocatedBytesMax = 256 << 20;
    private const int ShownBytesMax = 4096;

    // A bound on the cost of one small input, not a wait: it catches a parser that is quadratic or worse.
    private static readonly TimeSpan HangTimeout = TimeSpan.FromSeconds(20);

    public static TheoryData<string> Parsers => ["tar", "dns", "protobuf", "crd", "cel", "spdy", "proxy", "yaml"];

    [Theory]
    [MemberData(nameof(Parsers))]
    public void No_input_crashes_or_hangs_a_parser(string parser) => Fuzz(parser, 1_000);

    [Theory(Explicit = true)]
    [Trait("Suite", "Long")]
    [Trait("Part", "fuzz")]
    [MemberData(nameof(Parsers))]
    public void None_of_many_inputs_crashes_or_hangs_a_parser(string parser) =>
        Fuzz(parser, int.Parse(Environment.GetEnvironmentVariable("FUZZ_INPUTS") ?? "300000"));

    private static void Fuzz(string parser, int count)
    {
        var target = FuzzTarget.Named(parser);
        Assert.All(target.Samples, sample => Assert.True(target.Parse([.. sample]), Show(sample)));
        var mutator = new Mutator((int)PropertyTest.Seed, target.Samples, target.Tokens);
        var crashes = new List<(Exception Error, byte[] Input)>();
        var accepted = 0;
        var current = target.Samples[0];
        var worker = new Thread(Run) { IsBackground = true };
        worker.Start();
        for (var before = current; !worker.Join(HangTimeout); before = current)
        {
            Assert.False(ReferenceEquals(before, Volatile.Read(ref current)), $"hangs on {Show(before)}");
        }

        Assert.True(crashes.Count == 0, string.Join("\n\n", crashes.OrderBy(crash => crash.Input.Length)
            .DistinctBy(crash => string.Concat(crash.Error.StackTrace!.Split('\n').Take(4)))
            .Select(crash => $"{Show(crash.Input)}\n{crash.Error}")));
        // Inputs that are all rejected at once would prove little.
        Assert.InRange(accepted, count / 50, count - count / 50);

        void Run()
        {
            for (var index = 0; index < count; index++)
            {
                Volatile.Write(ref current, mutator.Next());
                var allocated = GC.GetAllocatedBytesForCurrentThread();
                var error = Record.Exception(() => accepted += target.Parse(current) ? 1 : 0);
                allocated = GC.GetAllocatedBytesForCurrentThread() - allocated;
                if (error is null || target.IsRejection(error))
                {
                    error = Record.Exception(() => Assert.InRange(allocated, 0, AllocatedBytesMax));
                }

                if (error is not null) crashes.Add((error, current));
            }
        }
    }

    private static string Show(byte[] input) => $"{input.Length} bytes: " + string.Concat(input.Take(ShownBytesMax)
        .Select(one => one is >= 32 and < 127 and not (byte)'%' ? $"{(char)one}" : $"%{one:x2}"));
}
