namespace Membership.Page;

/// <summary>The exit codes of membership-page. The values match those of membershipd.</summary>
internal static class ExitCode
{
    public const int Ok = 0;
    public const int Usage = 64;
    public const int Internal = 70;
    public const int InputOutput = 74;
}

/// <summary>Thrown when the page server cannot serve. The message tells the operator why.</summary>
internal sealed class StartException(int exitCode, string message) : Exception(message)
{
    public int ExitCode { get; } = exitCode;
}
