using ControlPlane.Server.Security;

namespace ControlPlane.Server.Migrations;

/// <summary>One change to what an earlier release has stored.</summary>
/// <param name="Name">Shown if it is stuck.</param>
/// <param name="RunAsync">
/// Returns once the change is complete. It is repeated after an exception or a crash, so it must be idempotent.
/// </param>
internal sealed record Migration(string Name, Func<MigrationContext, CancellationToken, Task> RunAsync);

/// <param name="Client">Its writes fail once this server is no longer the leader.</param>
/// <param name="Keys">Null with an external etcd, whose contents are not encrypted.</param>
internal sealed record MigrationContext(IResourceClient Client, KeyAdministration? Keys);
