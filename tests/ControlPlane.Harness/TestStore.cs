namespace ControlPlane.Harness;

/// <summary>The store that the servers under test use.</summary>
public static class TestStore
{
    /// <summary>
    /// <c>CONTROLPLANE_TEST_STORE=etcd dotnet test …</c> runs the servers on a real etcd instead of the embedded store.
    /// </summary>
    public static bool IsEtcd { get; } = Environment.GetEnvironmentVariable("CONTROLPLANE_TEST_STORE") switch
    {
        null or "" or "own" => false,
        "etcd" => true,
        var other =>
            throw new InvalidOperationException($"CONTROLPLANE_TEST_STORE is \"{other}\"; it is \"own\" or \"etcd\""),
    };
}
