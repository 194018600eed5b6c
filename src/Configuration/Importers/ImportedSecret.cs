namespace Membership.Import;

/// <summary>The password of a fence device, which is written to a separate file.</summary>
/// <param name="File">The name of the secret file, which is in the same directory as the configuration file.</param>
/// <param name="Text">The password.</param>
public sealed record ImportedSecret(string File, string Text);
