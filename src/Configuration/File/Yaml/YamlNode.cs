namespace Membership.Configuration;

/// <summary>A YAML node with its source location. Scalars remain strings until the setting that reads them gives them a type.</summary>
public abstract record YamlNode(int Line, int Column)
{
    /// <summary>The kind of node as a phrase for error messages, such as "a list".</summary>
    public abstract string Kind { get; }
}

/// <summary>A YAML scalar, with quotes and escapes resolved.</summary>
public sealed record YamlScalar(string Text, bool IsQuoted, int Line, int Column) : YamlNode(Line, Column)
{
    public override string Kind => Text.Length == 0 && !IsQuoted ? "empty" : "a single value";

    /// <summary>The value as a boolean, in any of the spellings of YAML 1.2. Null for other text.</summary>
    public bool? Flag => Text switch { "true" or "True" or "TRUE" => true, "false" or "False" or "FALSE" => false, _ => null };
}

/// <summary>A YAML sequence.</summary>
public sealed record YamlList(IReadOnlyList<YamlNode> Items, int Line, int Column) : YamlNode(Line, Column)
{
    public override string Kind => "a list";
}

/// <summary>A YAML mapping, with its keys in file order. Duplicate keys have not been removed.</summary>
public sealed record YamlMap(IReadOnlyList<YamlEntry> Entries, int Line, int Column) : YamlNode(Line, Column)
{
    public override string Kind => "a map";
}

/// <summary>A key and its value in a YAML mapping.</summary>
public sealed record YamlEntry(YamlScalar Key, YamlNode Value);
