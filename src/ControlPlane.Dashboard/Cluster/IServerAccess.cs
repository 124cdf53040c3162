using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>Server data and operations that the dashboard needs beyond the API objects.</summary>
public interface IServerAccess : IServerHealth
{
    /// <summary>Returns the current status of servers, certificates and plug-ins.</summary>
    Task<IReadOnlyList<StatusTable>> ReadFactsAsync(CancellationToken cancellationToken);

    /// <summary>Returns the user who wrote a revision, or null if unknown.</summary>
    string? WriterOf(long revision);
}

/// <param name="Remark">Shown next to the title.</param>
/// <param name="Rows">One string per column in each row.</param>
public sealed record StatusTable(string Title, string Remark, string[] Columns, IReadOnlyList<string[]> Rows);
