namespace Membership.Configuration;

/// <summary>The vocabulary in which the tables of keys are written.</summary>
internal static class ValueShapes
{
    public const long KiB = 1 << 10, MiB = 1 << 20, GiB = 1 << 30;

    /// <summary>The form of the names of clusters and nodes.</summary>
    public const string NamePattern = "^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$";

    public static readonly ValueShape AnyText = new ValueShape.Text(null, MayLookNumeric: false);
    public static readonly ValueShape AnyName = new ValueShape.Text(null, MayLookNumeric: true);
    public static readonly ValueShape Scalar = new ValueShape.Scalar();
    public static readonly ValueShape Flag = new ValueShape.Flag();
    public static readonly ValueShape Port = Number(1, ushort.MaxValue);

    /// <summary>A program and its arguments.</summary>
    public static readonly ValueShape Command = ListOf(Scalar, min: 1);

    /// <summary>One name, or a list of names.</summary>
    public static readonly ValueShape Names = OneOf(AnyName, ListOf(AnyName));

    public static ValueShape TextLike(string pattern) => new ValueShape.Text(pattern, MayLookNumeric: false);

    public static ValueShape NameLike(string pattern) => new ValueShape.Text(pattern, MayLookNumeric: true);

    public static ValueShape Number(long min, long max) => new ValueShape.Number(min, max);

    public static ValueShape Duration(TimeSpan min, TimeSpan max) => new ValueShape.Duration(min, max);

    public static ValueShape Size(long min, long max) => new ValueShape.Size(min, max);

    public static ValueShape Choice(params string[] words) => new ValueShape.Choice(words);

    public static ValueShape Constant(object value) => new ValueShape.Constant(value);

    public static ValueShape Map(KeySection section) => new ValueShape.Map(section);

    public static ValueShape MapOf(ValueShape value) => new ValueShape.FreeMap(value);

    public static ValueShape ListOf(ValueShape item, int? min = null, int? max = null) => new ValueShape.List(item, min, max);

    public static ValueShape OneOf(params ValueShape[] shapes) => new ValueShape.OneOf(shapes);

    /// <summary>Formats the effective value of a list.</summary>
    public static string Join<T>(IEnumerable<T> items, string separator, string ifEmpty = "none") =>
        string.Join(separator, items) is { Length: > 0 } text ? text : ifEmpty;
}
