using ControlPlane.Health.Objects;
using Microsoft.AspNetCore.Components;

namespace ControlPlane.Dashboard.Pages;

/// <summary>The base class of page sections. Provides the cluster snapshot and the requested view.</summary>
public abstract class SectionBase : ComponentBase
{
    /// <summary>Rows beyond this number are counted but not rendered, to keep pages small and readable.</summary>
    protected const int RowsMax = 200;

    /// <summary>The rows on one page of a paged table.</summary>
    protected const int PageSize = 50;

    [Parameter, EditorRequired] public ClusterSnapshot Cluster { get; set; } = null!;

    [Parameter, EditorRequired] public PageView View { get; set; } = null!;

    /// <summary>The displayed time. The snapshot's own time is that of the last change.</summary>
    [Parameter, EditorRequired] public DateTimeOffset Now { get; set; }
}
