using System.Globalization;
using System.Text;

namespace ControlPlane.Api.Documents;

/// <summary>
/// The current path during a document traversal, such as <c>spec.containers[0].name</c>. It is formatted only when an
/// error is reported.
/// </summary>
internal sealed class FieldPath
{
    // The longest valid key is a label's, at 317 characters. A request can contain far longer ones.
    private const int StepLengthMax = 320;
    private const int LengthMax = 1024;

    private readonly List<Step> _steps = new(8);

    public void Push(string name) => _steps.Add(new(name, -1));

    public void Push(int index) => _steps.Add(new(null, index));

    /// <summary>Appends a map key, as in <c>labels[app]</c>.</summary>
    public void PushKey(string key) => _steps.Add(new(key, 0));

    public void Pop() => _steps.RemoveAt(_steps.Count - 1);

    public int Depth => _steps.Count;

    /// <summary>Formats the path, truncated to about 1,300 characters.</summary>
    public override string ToString()
    {
        var text = new StringBuilder();
        foreach (var step in _steps)
        {
            if (text.Length > LengthMax) return text.Append('…').ToString();
            if (step.Name is null) text.Append(CultureInfo.InvariantCulture, $"[{step.Index}]");
            else if (step.Index == 0)
            {
                text.Append(CultureInfo.InvariantCulture, $"[{Excerpt.Of(step.Name, StepLengthMax)}]");
            }
            else text.Append(text.Length == 0 ? "" : ".").Append(Excerpt.Of(step.Name, StepLengthMax));
        }

        return text.ToString();
    }

    // A field if Index is -1, a list index if Name is null, and otherwise a map key.
    private readonly record struct Step(string? Name, int Index);
}
