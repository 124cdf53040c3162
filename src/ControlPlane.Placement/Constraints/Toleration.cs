using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Constraints;

/// <param name="Key">The taint key. If empty with <paramref name="IsExists"/>, matches every taint.</param>
/// <param name="IsExists">True for operator Exists, false for Equal.</param>
/// <param name="Effect">Null matches every effect.</param>
public sealed record Toleration(string Key, bool IsExists, string Value, TaintEffect? Effect)
{
    public bool Tolerates(Taint taint) =>
        (Effect is null || Effect == taint.Effect)
            && (Key.Length == 0 ? IsExists : Key == taint.Key) && (IsExists || Value == taint.Value);
}
