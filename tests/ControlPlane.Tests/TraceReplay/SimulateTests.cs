using System.Text.Json.Nodes;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Tests.TraceReplay;

public sealed class SimulateTests : IDisposable
{
    private const string NodeHeadings = "sn,cpu_milli,memory_mib,gpu,model";
    private const string PodHeadings = "name,cpu_milli,memory_mib,num_gpu,gpu_milli,gpu_spec,qos";

    private readonly StringWriter _out = new() { NewLine = "\n" };
    private readonly StringWriter _error = new() { NewLine = "\n" };
    private readonly string _directory = Directory.CreateTempSubdirectory("simulate").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    // Two GPUs, and pods that request 0.6 of one. Each GPU holds one pod in any order.
    [Fact]
    public async Task Allocation_is_measured_when_demand_reaches_capacity()
    {
        var report = await JsonAsync([NodeHeadings, "a,8000,8192,2,T4"], [PodHeadings, "p,1000,1024,1,600,,LS"]);
        Assert.Equal(60, (double)report["allocationPercent"]!["at100"]!);
        Assert.Equal(60, (double)report["allocationPercent"]!["at130"]!);
        Assert.Equal(40, (double)report["fragmentationPercent"]!);
        Assert.True((double)report["decisionsPerSecond"]! > 0);
    }

    [Fact]
    public async Task Without_gpus_the_scarcer_of_cpu_and_memory_counts()
    {
        var report = await JsonAsync(
            [NodeHeadings, "a,8000,8192,0,", "b,8000,8192,0,"], [PodHeadings, "p,1000,4096,0,0,,LS"]);
        Assert.Equal(100, (double)report["allocationPercent"]!["at130"]!);
    }

    // Each pod uses a whole node. At 200% load, two pods arrive for each one that finishes.
    [Theory]
    [InlineData("50", 0)]
    [InlineData("200", 50)]
    public async Task Under_churn_pods_are_placed_up_to_capacity(string load, double rejectedPercent)
    {
        string[] nodes = [NodeHeadings, .. Enumerable.Range(0, 4).Select(node => $"n{node},8000,8192,1,T4")];
        var report = await JsonAsync(nodes, [PodHeadings, "p,1000,1024,1,1000,,LS"], "--load", load);
        Assert.Equal(rejectedPercent, (double)report["refusedPercent"]!);
    }

    [Fact]
    public async Task Pods_go_only_to_the_models_that_they_name()
    {
        var report = await JsonAsync([NodeHeadings, "a,8000,8192,1,T4", "b,8000,8192,1,P100"],
            [PodHeadings, "p,1000,1024,1,1000,P100|V100,LS"]);
        Assert.Equal(50, (double)report["allocationPercent"]!["at130"]!);
        Assert.Equal(50, (double)report["fragmentationPercent"]!);
    }

    // Two teams that need two GPUs each, at different times.
    [Fact]
    public async Task A_shared_pool_needs_fewer_nodes_when_teams_are_busy_at_different_times()
    {
        const string Headings = PodHeadings + ",creation_time,deletion_time";
        string[] nodes = [NodeHeadings, .. Enumerable.Range(0, 9).Select(node => $"n{node},8000,8192,1,T4")];
        string[] pods =
        [
            Headings, "a,1,1,1,1000,,red,0,10", "b,1,1,1,1000,,red,5,10", "c,1,1,1,1000,,blue,10,20",
            "d,1,1,1,1000,,blue,10,20", "e,1,1,1,1000,,blue,15,",
        ];
        var picture = Path.Combine(_directory, "pools.svg");
        var report = await JsonAsync(nodes, pods, "--compare", "--svg", picture);
        Assert.Equal((4, 2), ((int)report["static"]!["nodes"]!, (int)report["shared"]!["nodes"]!));
        Assert.Equal((43.75, 87.5), ((double)report["static"]!["usedPercent"]!, (double)report["shared"]!["usedPercent"]!));
        var drawn = System.Xml.Linq.XDocument.Load(picture);
        Assert.Equal(
            "One pool per team: 4 GPUs", drawn.Descendants().First(node => node.Name.LocalName == "text").Value);

        var only = await JsonAsync(nodes, pods, "--compare", "shared");
        Assert.Null(only["static"]);
    }

    [Fact]
    public async Task The_same_seeds_give_the_same_result()
    {
        string[] nodes = [NodeHeadings, .. Enumerable.Range(0, 20).Select(node => $"n{node},8000,8192,2,T4")];
        string[] pods = [PodHeadings, .. Enumerable.Range(1, 50).Select(pod => $"p{pod},{pod * 100},512,1,{pod * 20},,LS")];
        var first = await JsonAsync(nodes, pods);
        var second = await JsonAsync(nodes, pods);
        Assert.Equal(first["allocationPercent"]!.ToJsonString(), second["allocationPercent"]!.ToJsonString());
    }

    [Theory]
    [InlineData("a,8000,8192,x,T4", "p,1,1,0,0,,", "nodes.csv:2: gpu: \"x\" is not a whole number from 0 to 64")]
    [InlineData("a,8000,8192,1,T4", "p,-1,1,0,0,,",
        "pods.csv:2: cpu_milli: \"-1\" is not a whole number from 0 to 1000000000000")]
    [InlineData("a,8000,8192,1,T4", "p,1,1,2,500,,",
        "pods.csv:2: gpu_milli: \"500\" is a fraction of one GPU, but num_gpu is 2")]
    [InlineData("a,8000,8192,1,T4", "p,1,1,0,0,,",
        "the nodes have GPUs, but no pod of the trace requests one; use nodes without GPUs")]
    [InlineData("", "p,1,1,0,0,,", "nodes.csv: there are no rows below the header")]
    public async Task Wrong_input_is_named_by_file_line_field_and_value(string node, string pod, string expected)
    {
        Assert.Equal(ExitCode.Failed, await RunAsync([NodeHeadings, node], [PodHeadings, pod]));
        Assert.Equal($"error: {expected}\n", _error.ToString().Replace(_directory + Path.DirectorySeparatorChar, ""));
    }

    [Fact]
    public async Task Pods_whose_model_no_node_has_are_named()
    {
        await RunAsync([NodeHeadings, "a,8000,8192,1,"], [PodHeadings, "p,1000,1024,1,1000,T4,LS", "q,1,1,1,1000,,LS"]);
        Assert.Contains("the gpu_spec of 1 of its pods, such as \"T4\", matches no node", _error.ToString());
    }

    [Fact]
    public async Task A_missing_column_is_named()
    {
        Assert.Equal(ExitCode.Failed, await RunAsync(["sn,cpu_milli", "a,1"], [PodHeadings]));
        Assert.EndsWith(
            "nodes.csv:1: there is no column \"memory_mib\" (found: sn, cpu_milli)\n", _error.ToString());
    }

    private async Task<JsonNode> JsonAsync(string[] nodes, string[] pods, params string[] more)
    {
        _out.GetStringBuilder().Clear();
        Assert.Equal((ExitCode.Success, ""), (await RunAsync(nodes, pods, [.. more, "-o", "json"]), _error.ToString()));
        return JsonNode.Parse(_out.ToString())!;
    }

    private Task<int> RunAsync(string[] nodes, string[] pods, params string[] more)
    {
        var nodesPath = Path.Combine(_directory, "nodes.csv");
        var podsPath = Path.Combine(_directory, "pods.csv");
        File.WriteAllLines(nodesPath, nodes);
        File.WriteAllLines(podsPath, pods);
        var terminal = new Terminal(_out, _error, new StringReader(""));
        return CommandTree.RunAsync(CommandTree.Create(terminal),
            ["simulate", "--nodes", nodesPath, "--trace", podsPath, "--seeds", "1-2", .. more], terminal);
    }
}
