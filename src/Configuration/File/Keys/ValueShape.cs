namespace Membership.Configuration;

/// <summary>The form and the range of a key's value.</summary>
internal abstract record ValueShape
{
    private ValueShape()
    {
    }

    /// <summary>The alternative forms, or this shape itself if it has only one.</summary>
    public IEnumerable<ValueShape> Forms => this is OneOf choice ? choice.Shapes.SelectMany(static each => each.Forms) : [this];

    /// <summary>Returns the map with fixed keys that the value, or an item of its list, may be. Null if there is none.</summary>
    public KeySection? FindSection() => Forms
        .Select(static form => (form as Map)?.Section ?? (form as List)?.Item.FindSection())
        .FirstOrDefault(static section => section is not null);

    /// <param name="Pattern">A regular expression for editors. The parser has its own check, with a better message.</param>
    /// <param name="MayLookNumeric">An editor must also accept an unquoted number, as for a node that is named <c>1</c>.</param>
    public sealed record Text(string? Pattern, bool MayLookNumeric) : ValueShape;

    /// <summary>Any single value: a string, a number or a boolean.</summary>
    public sealed record Scalar : ValueShape;

    public sealed record Flag : ValueShape;

    public sealed record Number(long Min, long Max) : ValueShape;

    public sealed record Duration(TimeSpan Min, TimeSpan Max) : ValueShape;

    /// <summary>A size in bytes.</summary>
    public sealed record Size(long Min, long Max) : ValueShape;

    public sealed record Choice(IReadOnlyList<string> Words) : ValueShape;

    /// <summary>One word or boolean that stands in place of another form, such as <c>all</c>.</summary>
    public sealed record Constant(object Value) : ValueShape;

    /// <summary>A map with fixed keys.</summary>
    public sealed record Map(KeySection Section) : ValueShape;

    /// <summary>A map whose keys the operator chooses.</summary>
    public sealed record FreeMap(ValueShape Value) : ValueShape;

    public sealed record List(ValueShape Item, int? Min, int? Max) : ValueShape;

    public sealed record OneOf(IReadOnlyList<ValueShape> Shapes) : ValueShape;
}
