namespace ControlPlane.Conformance.Monitoring;

/// <summary>One row of <see cref="VerdictTests"/>: objects in a namespace of the row's name.</summary>
/// <param name="Manifest">What is planted, and what <c>apply --wait</c> is asked about.</param>
internal sealed record Situation(string Name, string Manifest)
{
    /// <summary>What is applied first, and must have become ready. Null for nothing.</summary>
    public string? Before { get; init; }

    /// <summary>The part of <see cref="Before"/> that is deleted next. Null for nothing.</summary>
    public string? Deleted { get; init; }

    /// <summary>Part of the problem's reason. Null for a healthy situation.</summary>
    public string? Cause { get; init; }

    /// <summary>The problem's subject and symptom, as a regular expression.</summary>
    public string Summary { get; init; } = "";

    /// <summary>The manifest that repairs it. Null to delete the objects.</summary>
    public string? Repair { get; init; }

    public bool IsWarning { get; init; }

    /// <summary>False if its delay is longer than the test, or it is never posted.</summary>
    public bool IsPosted { get; init; } = true;

    /// <summary>False if <c>apply --wait</c> does not wait for the kind, or the objects are of the cluster.</summary>
    public bool IsAwaited { get; init; } = true;

    /// <summary>Whether its subject has no namespace.</summary>
    public bool IsOfCluster { get; init; }

    /// <summary>Whether <c>doctor</c> has it in its scope.</summary>
    public bool IsOfDoctor { get; init; }

    public bool IsOfApp => Manifest.Contains("controlplane.dev/process", StringComparison.Ordinal);
}
