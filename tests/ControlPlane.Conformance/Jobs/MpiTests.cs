using System.Formats.Tar;
using System.Text.RegularExpressions;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Jobs;

/// <summary>Runs the MPI example of <c>docs/guides/data-tools.md</c> with Debian's MPICH.</summary>
public sealed class MpiTests(ITestOutputHelper output) : IAsyncDisposable
{
    private readonly ResearchCluster _cluster = new(output);

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "jobs")]
    public async Task MPICH_computes_on_two_nodes_and_a_failing_rank_fails_the_job()
    {
        var link = TestImage.Link(TarEntryType.SymbolicLink, "usr/bin/mpiexec", "mpiexec.hydra");
        var image = await new DebianImage("mpich").BuildAsync(_cluster.Scratch, TestImage.Layer([link]));
        _cluster.Pool.Registry.Add("library/mpich", image);
        await _cluster.StartAsync(nodeCount: 2);
        await _cluster.RunAsync($"cp '{Repository.Root}'/samples/mpi/* .");

        // This host's mpicc may be another MPI's.
        var commands = Regex.Match(Repository.Read("docs/guides/data-tools.md"), "(?s)```sh\n(.*?)```").Groups[1].Value;
        var computed = await _cluster.RunAsync(commands.Replace("mpicc", "mpicc.mpich"));
        Assert.Contains("4 ranks computed 3.14159265", computed.Output);

        var failed = await _cluster.RunAsync("controlplane job run --nodes 2 --from mpich -- ./launch.sh "
            + "sh -c 'echo rank $PMI_RANK in task $NODE_RANK; exit $((PMI_RANK * 7))'", 7);
        Assert.Contains("rank 1 in task 1", failed.Output);
    }
}
