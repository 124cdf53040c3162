using ControlPlane.Harness;

namespace ControlPlane.Conformance;

/// <summary>Runs Node.js with the npm packages from this directory's package.json.</summary>
internal sealed class NodeClient
{
    private readonly string _directory;

    private NodeClient(string directory) => _directory = directory;

    /// <summary>
    /// Finds Node.js with a package installed (<c>npm ci</c> in tests/ControlPlane.Conformance). Skips the test if
    /// either is missing.
    /// </summary>
    public static NodeClient Find(string package)
    {
        var path = (Environment.GetEnvironmentVariable("PATH") ?? "")
            .Split(':').Any(directory => File.Exists(Path.Combine(directory, "node")));
        Assert.SkipUnless(path, "node is not on the PATH");
        for (var directory = new DirectoryInfo(
            AppContext.BaseDirectory); directory is not null; directory = directory.Parent)
        {
            var source = Path.Combine(directory.FullName, "tests", "ControlPlane.Conformance");
            if (!File.Exists(Path.Combine(source, "package.json"))) continue;
            Assert.SkipUnless(Directory.Exists(Path.Combine(source, "node_modules", package)),
                $"{package} is not installed: run `npm ci` in tests/ControlPlane.Conformance");
            return new(Path.Combine(source, "node"));
        }

        throw new InvalidOperationException("tests/ControlPlane.Conformance not found above the test binary");
    }

    public BinaryProcess Start(string workingDirectory, string script, params string[] arguments) =>
        BinaryProcess.Start("node", workingDirectory, null, [Path.Combine(_directory, script), .. arguments]);
}
