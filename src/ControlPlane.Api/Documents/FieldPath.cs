using System.Globalization;
using System.Text;

namespace ControlPlane.Api.Documents;

/// <summary>The place of a walk through a document, as <c>spec.containers[0].name</c>. The text is made only when
/// something is wrong there.</summary>
internal sealed class FieldPath
{
    // The longest key that any kind allows is a label's, 317 characters. A request can name longer ones, a million
    // times over.
    private const int StepLengthMax = 320;
    private const int LengthMax = 1024;

    private readonly List<Step> _steps = new(8);

    public void Push(string name) => _steps.Add(new(name, -1));

    public void Push(int index) => _steps.Add(new(null, index));

    /// <summary>A key of a map: <c>labels[app]</c>.</summary>
    public void PushKey(string key) => _steps.Add(new(key, 0));

    public void Pop() => _steps.RemoveAt(_steps.Count - 1);

    public int Depth => _steps.Count;

    /// <summary>At most about 1,300 characters, whatever the names are.</summary>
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

    // Index -1: a field; name null: an element; else a key.
    private readonly record struct Step(string? Name, int Index);
}
