namespace ControlPlane.Replica;

/// <summary>The remedy for a member whose store is empty, reverted or corrupt.</summary>
internal static class ReplacementAdvice
{
    public static string For(string name) => "On its host, run `controlplane setup --replace-server`. Without `setup`, "
        + $"remove it and add it again: `controlplane member remove {name}`, then `controlplane member add {name} "
        + "--peer-address HOST:PORT`";
}
