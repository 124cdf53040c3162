using System.Text.RegularExpressions;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Jobs;

/// <summary>Runs the MPI example of <c>docs/guides/data-tools.md</c> with conda-forge's MPICH.</summary>
/// <remarks>Debian 12 has MPICH 4.0, which often hangs in <c>MPI_Finalize</c>, also without a cluster.</remarks>
public sealed class MpiTests(ITestOutputHelper output) : IAsyncDisposable
{
    private readonly ResearchCluster _cluster = new(output);

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "jobs")]
    public async Task MPICH_computes_on_two_nodes_and_a_failing_rank_fails_the_job()
    {
        var mpich = Environment.GetEnvironmentVariable("CONTROLPLANE_TEST_MPICH");
        Assert.SkipWhen(mpich is null, "CONTROLPLANE_TEST_MPICH is not set; run .ci/long jobs");
        var image = new DebianImage { Trees = [mpich], Variables = [$"PATH={mpich}/bin:/usr/bin"] };
        _cluster.Pool.Registry.Add("library/mpich", await image.BuildAsync(_cluster.Scratch));
        await _cluster.StartAsync(nodeCount: 2);
        await _cluster.RunAsync($"cp '{Repository.Root}'/samples/mpi/* .");

        var commands = Regex.Match(Repository.Read("docs/guides/data-tools.md"), "(?s)```sh\n(.*?)```").Groups[1].Value;
        var computed = await _cluster.RunAsync(commands.Replace("mpicc", $"MPICH_CC=gcc {mpich}/bin/mpicc"));
        Assert.Contains("4 ranks computed 3.14159265", computed.Output);

        var failed = await _cluster.RunAsync("controlplane job run --nodes 2 --from mpich -- ./launch.sh "
            + "sh -c 'echo rank $PMI_RANK in task $NODE_RANK; exit $((PMI_RANK * 7))'", 7);
        Assert.Contains("rank 1 in task 1", failed.Output);
    }
}
