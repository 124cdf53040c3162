using System.Text.Json.Nodes;
using ControlPlane.Apps.Versions;
using ControlPlane.Builds.Building;
using ControlPlane.Builds.Planning;
using ControlPlane.Builds.Recipes;
using ControlPlane.Harness.Images;
using ControlPlane.Images.Publishing;

namespace ControlPlane.Tests.Builds;

public sealed class BaseImagesTests
{
    [Theory]
    [InlineData("python:3", "*", "3.14.1", "3.14.2", "python:3")]
    [InlineData("python:3", ">=3.9", "3.14.1", "3.15.0", "python:3.14")]
    [InlineData("python:3-slim", "*", "3.14.1", "3.15.0", "python:3.14-slim")]
    [InlineData("python:3", ">=3.15", "3.14.1", "3.15.0", "python:3")]
    [InlineData("python:3.15", "3.15", "3.14.1", "3.15.0", "python:3.15")]
    [InlineData("python:3", "*", "", "3.15.0", "python:3.13")]
    [InlineData("python:3", ">=3.14", "", "3.15.0", "python:3.14")]
    [InlineData("node:lts", "*", "22.1.0", "24.0.0", "node:22")]
    [InlineData("node:lts", ">=28", "", "24.0.0", "node:28")]
    [InlineData("node:lts", ">=18", "", "24.0.0", "node:lts")]
    public async Task An_app_keeps_its_series_until_its_project_needs_another(
        string from, string range, string running, string offered, string chosen)
    {
        var minimum = RuntimeVersion.Of(seriesLength: 2, ("file", range)).Minimum;
        var plan = new LayerPlan([], [], from, "") { IsDetected = true, MinimumVersion = minimum };
        var current = running == "" ? null : new AppVersion("shop", "default", "own", plan.Processes, 80);
        var image = await new BaseImages(plan, current, ReadAsync, TerminalWriter.Null).ChooseAsync();
        Assert.Equal(chosen, image.FindVariable("NAME"));

        Task<PreparedImage> ReadAsync(string name)
        {
            var version = name == "own" ? running : offered;
            var variables = new JsonArray($"NAME={name}", $"PYTHON_VERSION={version}", $"NODE_VERSION={version}");
            var layer = TestImage.Layer(TestImage.Text("file", ""));
            var config = TestImage.Of(new JsonObject { ["Env"] = variables }, [layer]).Config;
            return Task.FromResult(new PreparedImage(config, [BlobSource.OfLayer(() => new MemoryStream(layer))]));
        }
    }
}
