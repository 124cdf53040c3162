using YamlDotNet.Core;
using YamlDotNet.Core.Events;
using Sharp = SharpYaml.Events;

namespace ControlPlane.Client.Yaml;

/// <summary>
/// Parses libyaml's dialect, which kubectl reads, into YamlDotNet's events. It accepts typical template output, such as
/// a block scalar of blank lines or a quoted string that continues without indentation. It also rejects some valid YAML
/// 1.2, so it does not replace YamlDotNet's parser.
/// </summary>
internal sealed class LibYamlParser(string text) : IParser
{
    private readonly SharpYaml.IParser _parser = SharpYaml.Parser.CreateParser(new StringReader(text));

    public ParsingEvent? Current { get; private set; }

    public bool MoveNext()
    {
        try
        {
            Current = _parser.MoveNext() ? Convert(_parser.Current!) : null;
            return Current is not null;
        }
        catch (SharpYaml.YamlException broken)
        {
            // The message starts with the position: "(Lin: 0, Col: 3, Chr: 3) - (...): ".
            var position = broken.Message.IndexOf("): ", StringComparison.Ordinal);
            throw new YamlException(
                MarkOf(broken.Start), MarkOf(broken.End), broken.Message[(position < 0 ? 0 : position + 3)..], broken);
        }
    }

    private static ParsingEvent Convert(Sharp.ParsingEvent parsed)
    {
        var start = MarkOf(parsed.Start);
        var end = MarkOf(parsed.End);
        var node = parsed as Sharp.NodeEvent;
        var anchor = string.IsNullOrEmpty(node?.Anchor) ? AnchorName.Empty : new(node.Anchor);
        var tag = string.IsNullOrEmpty(node?.Tag) ? TagName.Empty : new(node.Tag);
        return parsed switch
        {
            Sharp.Scalar scalar => new Scalar(anchor, tag, scalar.Value,
                scalar.Style == SharpYaml.ScalarStyle.Plain ? ScalarStyle.Plain : ScalarStyle.DoubleQuoted,
                scalar.IsPlainImplicit, scalar.IsQuotedImplicit, start, end),
            Sharp.AnchorAlias alias => new AnchorAlias(new(alias.Value), start, end),
            Sharp.MappingStart mapping => new MappingStart(anchor, tag, mapping.IsImplicit,
                mapping.Style == SharpYaml.YamlStyle.Flow ? MappingStyle.Flow : MappingStyle.Block, start, end),
            Sharp.MappingEnd => new MappingEnd(start, end),
            Sharp.SequenceStart sequence => new SequenceStart(anchor, tag, sequence.IsImplicit,
                sequence.Style == SharpYaml.YamlStyle.Flow ? SequenceStyle.Flow : SequenceStyle.Block, start, end),
            Sharp.SequenceEnd => new SequenceEnd(start, end),
            Sharp.DocumentStart => new DocumentStart(start, end),
            Sharp.DocumentEnd => new DocumentEnd(true, start, end),
            Sharp.StreamStart => new StreamStart(start, end),
            _ => new StreamEnd(start, end),
        };
    }

    private static Mark MarkOf(SharpYaml.Mark mark) => new(mark.Index, mark.Line + 1, mark.Column + 1);
}
