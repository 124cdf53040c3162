using System.Text;
using ControlPlane.Harness;
using ControlPlane.TraceReplay;

namespace ControlPlane.Tests.TraceReplay;

/// <summary>Tests traces as exported by spreadsheets, R and pandas.</summary>
public sealed class CsvTests : IDisposable
{
    private const string Header = "sn,cpu_milli,memory_mib,gpu,model\n";
    private const string Pods = "name,cpu_milli,memory_mib,team\np,1,1,\"red, \"\"blue\"\"\"\n";

    private readonly Scratch _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData("\"sn\",\"cpu_milli\",\"memory_mib\",\"gpu\",\"model\"\n\"a\",12000,8192,1,\"T4\"\n\"b\",1,2,NA,NA\n")]
    [InlineData("SN,CPU milli,Memory_MiB,GPU,Model\r\na,1.2E+04,8192.0,1.0,T4\r\nb,1,2,,\r\n")]
    [InlineData("sep=;\nsn;cpu_milli;memory_mib;gpu;model\na;12 000;8192,0;1;T4\n;;;;\nb;1;2;0;\n")]
    [InlineData("Our nodes\n\n\tsn\tcpu_milli\tmemory_mib\tgpu\tmodel\n0\ta\t12000\t8192\t1\tT4\n1\tb\t1\t2\t0\t")]
    [InlineData(Header + "a,\"12,000\",8192,1,T4,\n# spare\n" + Header + "b,1,2\nTotal,12001,8194,1,\n")]
    [InlineData(Header + "a,12000,8192,1,T4\nb,1,2,0,\n,12001,8194,1,\n")]
    [InlineData("```csv\n" + Header + "a,12000,8192,1,T4\nb,1,2,0,\n```\n")]
    public void Every_export_gives_the_same_nodes(string nodes)
    {
        foreach (var encoding in (Encoding[])[Encoding.UTF8, Encoding.Unicode])
        {
            var trace = Read(nodes, "Team", encoding);
            Assert.Equal([new("a", 12000, 8192, 1, "T4"), new TraceNode("b", 1, 2, 0, "")], trace.Nodes);
            Assert.Equal("red, \"blue\"", Assert.Single(trace.Pods).Team);
        }
    }

    [Theory]
    [InlineData(Header + "a,1,1,0,\n", "tema", "pods.csv:1: there is no column \"tema\"")]
    [InlineData(Header + "a,8.000,1,0,\n", null, ":2: cpu_milli: \"8.000\" may have a decimal or a thousands")]
    [InlineData(Header + "a,1.5,1,0,\n", null, ":2: cpu_milli: \"1.5\" is not a whole number")]
    [InlineData(Header + "a,8,000,1,0,T4\n", null, ":2: the row has 6 values, the header has 5")]
    [InlineData(Header + "\"a,1,1,0,\nb,1,1,0,\n", null, ":2: a quote is never closed")]
    [InlineData(Header + "a,1,1,0,\nTotal,5,5,0,\n", null, ":3: sn: \"Total\" looks like a row of totals")]
    [InlineData("sn,cpu_milli,memory_mib,GPUs\na,1,1,1\n", null, "a column \"gpus\" but none named \"gpu\"")]
    [InlineData("sn,cpu_milli,memory_mib,SN\na,1,1,b\n", null, "two columns are named \"sn\"")]
    public void Ambiguous_input_is_an_error(string nodes, string? team, string expected) =>
        Assert.Contains(expected, Assert.Throws<TraceException>(() => Read(nodes, team, Encoding.UTF8)).Message);

    [Fact]
    public void Spellings_of_one_team_count_as_the_first()
    {
        string[] teams = ["R\u00e9d one", "R\u00c9D ONE", "\uff52e\u0301d\u00a0one", "red one"];
        File.WriteAllText(_scratch["nodes.csv"], Header + "a,1,1,0,\n");
        File.WriteAllLines(_scratch["pods.csv"], ["name,cpu_milli,memory_mib,qos", .. teams.Select(t => $"p,1,1,{t}")]);
        Assert.Equal([teams[0], teams[0], teams[0], teams[3]],
            Trace.Read(_scratch["nodes.csv"], _scratch["pods.csv"], null).Pods.Select(pod => pod.Team));
    }

    private Trace Read(string nodes, string? team, Encoding encoding)
    {
        File.WriteAllText(_scratch["nodes.csv"], nodes, encoding);
        File.WriteAllText(_scratch["pods.csv"], Pods, encoding);
        return Trace.Read(_scratch["nodes.csv"], _scratch["pods.csv"], team);
    }
}
