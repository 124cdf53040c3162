using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Backups.Clusters;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Backups;

/// <summary>Finds the users and CI credentials of a snapshot that were revoked since (ADR 263).</summary>
/// <param name="objects">From <see cref="CredentialJournal.ObjectsIn"/>.</param>
/// <param name="journal">Null if that is unknown.</param>
internal sealed class RestoredCredentials(List<ResourceObject> objects, CredentialJournal? journal)
{
    /// <summary>The objects that the restore leaves out.</summary>
    public List<ResourceObject> Revoked => objects.FindAll(item => journal?.Revokes(item) == true);

    public void Print(Terminal terminal)
    {
        foreach (var name in NamesOf(Revoked)) terminal.Out.WriteLine($"leaves out {name}, which was revoked since");
        if (journal is not null) return;
        string[] unknown = [.. NamesOf(objects), "all certificates and keys"];
        terminal.Error.WriteLine("Warning: without the backup storage's record of later revocations, these are valid "
            + $"as they were when this was saved: {string.Join(", ", unknown)}. Repeat those revocations once the "
            + "cluster runs.");
    }

    private static IEnumerable<string> NamesOf(List<ResourceObject> records) =>
        from item in records
        where item.Resource == ConfigMap.Resource
        let user = item.ToDocument().TextOrNull("data", "user")
        select user is null ? $"CI credential {item.Namespace}/{item.Name}" : $"user {user}";
}
