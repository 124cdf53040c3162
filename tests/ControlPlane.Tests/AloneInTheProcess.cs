namespace ControlPlane.Tests;

/// <summary>The collection of tests that measure the process's memory or block its thread pool.</summary>
[CollectionDefinition(nameof(AloneInTheProcess), DisableParallelization = true)]
public sealed class AloneInTheProcess;
