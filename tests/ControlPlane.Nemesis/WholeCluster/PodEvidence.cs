namespace ControlPlane.Nemesis.WholeCluster;

/// <summary>Reads what the singletons and the API callers of <c>workloads.yaml</c> have recorded.</summary>
internal sealed class PodEvidence(string directory)
{
    // An agent leaves a silent server when its HTTP/2 ping fails, which takes up to 25 s.
    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(45);

    // More than there are servers, so that a client that rotates through a dead one cannot pass.
    private const int SuccessesInARow = 4;

    public string DirectoryPath => directory;

    /// <summary>The longest time that <see cref="RequireCallsAsync"/> has taken.</summary>
    public TimeSpan LongestPause { get; private set; }

    /// <summary>Returns the node on which a singleton or Job last started, or "".</summary>
    public string NodeOf(string app) => LinesOf($"{app}.node").FirstOrDefault() ?? "";

    public void RequireNoViolation()
    {
        if (LinesOf("violations") is [var first, ..]) throw new GuaranteeViolationException(first);
    }

    /// <summary>Waits until the pods on these nodes have called the API successfully, from now on.</summary>
    public async Task RequireCallsAsync(IEnumerable<string> nodes)
    {
        // Skip the call that is in flight.
        var before = nodes.ToDictionary(node => node, node => LinesOf($"calls-{node}").Length + 1);
        var pause = await Waiting.UntilAsync(() => Task.FromResult(before
            .Select(node => (node.Key, Codes: LinesOf($"calls-{node.Key}").Skip(node.Value).ToList()))
            .Where(node => node.Codes.TakeLast(SuccessesInARow).Count(code => code == "200") < SuccessesInARow)
            .Select(node => $"there is a quorum, but the pod on {node.Key} gets {string.Join(' ', node.Codes)}")
            .FirstOrDefault()), PauseMax);
        if (pause > LongestPause) LongestPause = pause;
    }

    public bool HasCalled(string node) => LinesOf($"calls-{node}").Contains("200");

    private string[] LinesOf(string name) =>
        Path.Combine(directory, name) is var path && File.Exists(path) ? File.ReadAllLines(path) : [];
}
