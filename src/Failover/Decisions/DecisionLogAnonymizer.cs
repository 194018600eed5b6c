using System.Globalization;
using Membership.Quorum;

namespace Membership.Failover;

/// <summary>Leaves names, commands and last words of programs out of what a <see cref="DecisionLog"/> has kept. What is left comes to the same decisions.</summary>
public static class DecisionLogAnonymizer
{
    /// <summary>The same steps; resources and probes have numbers in the order of their names.</summary>
    /// <exception cref="InvalidDataException">A step is not what it says.</exception>
    public static IReadOnlyList<DecisionStep> Anonymize(IReadOnlyList<DecisionStep> steps)
    {
        ArgumentNullException.ThrowIfNull(steps);
        SortedSet<string> names = new(steps.Where(static step => step.Input == DecisionInput.Settled).SelectMany(static step => step.Decided).Select(static decided => decided.Key), StringComparer.Ordinal);
        HashSet<string> types = [];
        foreach (var spec in steps.SelectMany(Sections).SelectMany(static section => section))
        {
            names.Add(spec.Name);
            names.UnionWith(spec.Probes);
            types.Add(spec.Type);
        }

        Dictionary<string, string> instead = new(StringComparer.Ordinal) { [""] = "" };
        foreach (var type in types) instead[type] = type;
        foreach (var (number, name) in names.Index()) instead[name] = string.Create(CultureInfo.InvariantCulture, $"r{number + 1:D4}");
        return [.. steps.Select(step => step with
        {
            Bytes = Renamed(step, TextAs),
            Decided = [.. step.Decided.Select(decided => KeyValuePair.Create(step.Input == DecisionInput.Votes ? decided.Key : TextAs(decided.Key), decided.Value))],
        })];

        // Whether two texts are the same matters: a service is started anew when its settings have changed. The table keeps them behind the type.
        string TextAs(string text)
        {
            if (instead.TryGetValue(text, out var known)) return known;
            var type = text.Split(' ', 2) is [var first, var settings] && types.Contains(first) ? $"{TextAs(first)} {TextAs(settings)}" : string.Create(CultureInfo.InvariantCulture, $"text {instead.Count}");
            return instead[text] = type;
        }
    }

    private static IEnumerable<IReadOnlyList<ResourceSpec>> Sections(DecisionStep step)
    {
        if (step.Input == DecisionInput.View) return Read(step).Sections.Values;
        if (step.Input != DecisionInput.File) return [];
        var reader = new StateReader(step.Bytes.Span);
        return [DecisionCodec.ReadSection(ref reader).Section];
    }

    private static ReadOnlyMemory<byte> Renamed(DecisionStep step, Func<string, string> textAs)
    {
        var reader = new StateReader(step.Bytes.Span);
        var writer = new StateWriter { MapText = textAs };
        switch (step.Input)
        {
            case DecisionInput.View: return Read(step).ToBytes(textAs);
            case DecisionInput.Votes: return (QuorumInput.Decode(step.Bytes.Span) ?? throw Wrong()).Encode(textAs);
            case DecisionInput.File:
                var (digest, section) = DecisionCodec.ReadSection(ref reader);
                DecisionCodec.Write(writer, digest, section);
                return writer.ToArray();
            case DecisionInput.Operation:
                DecisionCodec.Write(writer, DecisionCodec.ReadPlace(ref reader));
                writer.WriteNodeId(reader.ReadNodeId());
                writer.WriteBlob(Operation.Read(reader.ReadBlob())?.ToBytes(textAs));   // one that makes no sense does nothing
                return writer.ToArray();
            default: return step.Bytes;
        }
    }

    private static RecordedView Read(DecisionStep step) => RecordedView.Read(step.Bytes.Span) ?? throw Wrong();

    private static InvalidDataException Wrong() => new("a step is not what it says it is");
}
