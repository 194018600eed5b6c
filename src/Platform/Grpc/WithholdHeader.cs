namespace Membership.Grpc;

/// <summary>The request header with which a caller of any role asks for replies without confidential text.</summary>
public static class WithholdHeader
{
    /// <summary>The name of the header. Its value is ignored.</summary>
    public const string Name = "membership-withhold";
}
