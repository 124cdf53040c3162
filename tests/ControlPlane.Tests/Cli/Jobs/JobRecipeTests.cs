using ControlPlane.Builds.Planning;
using ControlPlane.Builds.Recipes;
using ControlPlane.Cli.Jobs;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Cli.Jobs;

public sealed class JobRecipeTests : IDisposable
{
    private readonly Scratch _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Fact]
    public async Task A_Conda_job_gets_the_variables_of_its_file_and_of_its_packages_unless_it_sets_them()
    {
        Assert.SkipWhen(Launcher.Find("micromamba") is null, "micromamba is not installed");
        var plan = Plan(hasGpus: false, ("environment.yml", "dependencies: []\nvariables: {SPLIT: test, SEED: '1'}"));
        var script = $$"""
            export HOME=$PWD/home TMPDIR=$PWD/tmp BASE_IMAGE=base MAMBA_OFFLINE=true
            ({{plan.Dependencies!.Script}}) >&2
            mkdir -p .local/etc/conda/activate.d
            echo '[[ -d $CONDA_PREFIX ]] && export GEO_DATA=maps; echo noise' >.local/etc/conda/activate.d/geo.sh
            SEED='2 3' {{plan.Launcher}} sh -c 'echo "$SPLIT,$SEED,$GEO_DATA,$0"' 'a  b'
            """.Replace("/app/", $"{_scratch.DirectoryPath}/");

        var result = await BinaryProcess.RunAsync("sh", _scratch.DirectoryPath, null, ["-ec", script]);

        Assert.True(result.Output.Trim() == "test,2 3,maps,a  b", $"{result}");
    }

    [Theory]
    [InlineData(false, "pytorch", null)]
    [InlineData(true, "pytorch, cuda-version=11.8, pip: [a]", "12.9")]
    [InlineData(true, "pytorch, cuda-version >=13.0", "13.9")]
    public void Conda_solves_for_CUDA_only_for_a_job_with_GPUs(bool hasGpus, string packages, string? cuda)
    {
        var script = Plan(hasGpus, ("environment.yml", $"dependencies: [{packages}]")).Dependencies!.Script;
        var line = script.Split('\n').SingleOrDefault(one => one.Contains("CONDA_OVERRIDE_CUDA"));
        Assert.Equal(cuda is null ? null : $"export CONDA_OVERRIDE_CUDA=\"${{CONDA_OVERRIDE_CUDA-{cuda}}}\"", line);
    }

    [Theory]
    [InlineData("notes.txt")]
    [InlineData("requirements.txt")]
    public void A_script_gets_its_inline_dependencies_and_its_version_of_Python(string other)
    {
        var plan = Plan(hasGpus: false, (other, "numpy"), ("train.py", """
            # /// script
            # requires-python = "==3.11.*"
            #
            # dependencies = [
            #   "numpy<2", "rich",
            # ]
            # ///
            import numpy
            """));

        Assert.Equal("python:3.11", plan.From);
        Assert.EndsWith("\npip_install -- 'numpy<2' rich", plan.Dependencies!.Script);
    }

    private LayerPlan Plan(bool hasGpus, params (string Name, string Content)[] files)
    {
        foreach (var (name, content) in files) File.WriteAllText(_scratch[name], content);
        var project = new Project(_scratch.DirectoryPath, [.. files.Select(file => file.Name)]);
        var request = new DeployRequest(_scratch.DirectoryPath) { Command = "python train.py" };
        return Assert.IsType<LayerPlan>(JobPlanner.Plan(request, project, AppDefinition.Read(request), hasGpus));
    }
}
