using ControlPlane.Api.Kinds;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.CommandLine;

/// <summary>Gives the schemas for editors to Python's jsonschema.</summary>
public sealed class SchemaValidatorTests
{
    private const string Python = "/usr/bin/python3";

    [Fact]
    public async Task An_independent_validator_accepts_every_example_and_rejects_a_misspelled_field()
    {
        using var scratch = new Scratch();
        var probe = await BinaryProcess.RunAsync(
            "sh", scratch.DirectoryPath, null, ["-c", $"{Python} -c 'import jsonschema, yaml'"]);
        Assert.SkipUnless(probe.ExitCode == 0, "python3-jsonschema and python3-yaml are not installed");
        var script = Path.Combine(Repository.Root, "tests/ControlPlane.Conformance/CommandLine/validate-schemas.py");
        var result = await BinaryProcess.RunAsync(
            Python, scratch.DirectoryPath, null, [script, BinaryProcess.BinaryPath, Repository.Root]);
        Assert.True(result.ExitCode == 0, result.Error);

        var validated = result.Output.Split('\n');
        Assert.Contains("Appfile", validated);
        var kinds = KindTable.Served.All
            .Where(kind => kind.Group == "controlplane.dev" && kind.Verbs.Contains("create"));
        Assert.All(kinds, kind => Assert.Contains(kind.Kind.Kind, validated));
    }
}
