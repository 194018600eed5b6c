namespace Membership.Grpc;

/// <summary>The request header in which the page server presents the token of a browser's session.</summary>
public static class LoginHeader
{
    /// <summary>The name of the header.</summary>
    public const string Name = "membership-login";
}
