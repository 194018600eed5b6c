namespace Membership.Cli.Report;

/// <summary>The result of collecting one file of a report.</summary>
/// <param name="Text">Empty if nothing could be collected.</param>
/// <param name="Gap">The reason why the text is empty or incomplete, or null.</param>
internal sealed record ReportPart(string Text, string? Gap = null);
