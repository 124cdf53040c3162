using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Architecture;

/// <summary>
/// A reservation is stored as an allocation that overcommits its nodes. Each place that knows this is a special case.
/// </summary>
public sealed partial class HoldBoundaryTests
{
    private const string Project = "src/ControlPlane.Scheduling";

    private static readonly string[] Storage =
    [
        $"{Project}/State/ClusterState.Holds.cs", $"{Project}/State/NotRunningPods.cs",
        $"{Project}/State/ScheduledPod.cs",
    ];

    [Fact]
    public void Only_the_directory_of_holds_asks_who_is_reserving()
    {
        var asking = Repository.Files(Project, ".cs").Concat(Repository.Files("src/ControlPlane.Controllers", ".cs"))
            .Where(path => Question().IsMatch(Repository.Read(path)));

        var outside = asking.Where(path => !path.StartsWith($"{Project}/Holds/", StringComparison.Ordinal));
        Assert.Equal(Storage, outside.Order(StringComparer.Ordinal));
    }

    [GeneratedRegex(@"(?<!WaitCause\.)\b([Ii]s)?Reserving\b")]
    private static partial Regex Question();
}
