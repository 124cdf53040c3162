using ControlPlane.Client.Logging;
using ControlPlane.Plugin;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Plugin;

public sealed class StackLoggerTests
{
    [Fact]
    public void Each_distinct_stack_is_logged_once_in_ten_minutes_and_its_repetitions_name_the_line()
    {
        var output = new StringWriter();
        var time = new FakeTimeProvider();
        var logger = new StackLogger(new ConsoleLog(output), time);
        logger.LogWarning(new PlantedException("ann", 7), "failed");
        logger.LogWarning(new PlantedException("bob", 7), "failed");
        logger.LogWarning(new PlantedException("cat", 9), "failed");
        Assert.Contains("warning: failed: PlantedException at team.cs:7: bob\n", output.ToString());
        Assert.Equal(2, output.ToString().AsSpan().Count("at Teams.Reconcile"));

        time.Advance(TimeSpan.FromMinutes(10));
        logger.LogWarning(new PlantedException("bob", 7), "failed");
        Assert.Equal(3, output.ToString().AsSpan().Count("at Teams.Reconcile"));
    }

    private sealed class PlantedException(string message, int line) : Exception(message)
    {
        public override string StackTrace => $"""
               at System.String.Split(Char separator)
               at ControlPlane.Api.Control.Plan.Own(T owner) in /src/Plan.cs:line 1
               at Library.Parse(String text) in /_/src/Library.cs:line 2
               at Teams.Reconcile(Team team, World world) in C:\my plugins\team.cs:line {line}
            """;
    }
}
