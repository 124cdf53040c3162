namespace ControlPlane.Tests;

/// <summary>The tests that measure the process's memory, block its thread pool, or have a short timeout.</summary>
[CollectionDefinition(nameof(AloneInTheProcess), DisableParallelization = true)]
public sealed class AloneInTheProcess;
