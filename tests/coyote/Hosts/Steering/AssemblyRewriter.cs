using Mono.Cecil;
using Mono.Cecil.Cil;
using Mono.Cecil.Rocks;

namespace Membership.Exploration.Hosts.Steering;

/// <summary>
/// Rewrites an assembly's IL so that calls that would use the thread pool, the system clock or a system timer go to
/// <see cref="DeterministicShims"/> instead.
/// </summary>
/// <remarks>
/// Plain awaits need no rewriting, because they resume through the awaiting code's synchronization context. The calls that escape that
/// context are <c>ConfigureAwait(false)</c>, <c>Task.Run</c>, and tasks that complete other tasks through the thread pool
/// (<c>WaitAsync</c>, <c>WhenAny</c>, <c>WhenAll</c>, <c>CancelAsync</c>, <c>ContinueWith</c> on the default scheduler). The rewriter also
/// inserts a preemption point (<see cref="DeterministicShims.Point"/>) before each volatile or interlocked access and each channel
/// operation, except in methods that take a lock.
/// </remarks>
internal sealed class AssemblyRewriter
{
    private const string TaskType = "System.Threading.Tasks.Task";
    private const string CancellationSourceType = "System.Threading.CancellationTokenSource";

    // A call to one of these methods is replaced by the method of Seams with the same name and parameters. An instance method's receiver
    // becomes the first parameter.
    private static readonly HashSet<string> ReplacedMethods =
    [
        $"{TaskType}.WaitAsync", $"{TaskType}.WhenAny", $"{TaskType}.WhenAll", $"{TaskType}.Run", $"{TaskType}`1.WaitAsync",
        $"{CancellationSourceType}.CancelAsync",
        "System.Threading.ThreadPool.UnsafeQueueUserWorkItem", "System.Threading.Tasks.TaskScheduler.get_Default",
        "System.TimeProvider.get_System",
        "System.Diagnostics.Stopwatch.GetTimestamp", "System.Diagnostics.Stopwatch.GetElapsedTime",
        "Membership.KeeperContract.SleepMeter.Read",
        "Membership.Linux.Libc.TrySetNice", "Membership.Linux.Libc.UseExactTimers",
    ];

    private static readonly HashSet<string> AtomicAccessTypes = ["System.Threading.Volatile", "System.Threading.Interlocked"];
    private static readonly HashSet<string> ChannelMethods = ["TryWrite", "TryRead", "get_Count"];

    private readonly ModuleDefinition _module;
    private readonly TypeDefinition _seams;
    private readonly MethodReference _preemptionPoint;
    private readonly SortedSet<string> _missingReplacements = new(StringComparer.Ordinal);

    private AssemblyRewriter(ModuleDefinition module, ModuleDefinition seamsModule)
    {
        _module = module;
        _seams = seamsModule.GetType(typeof(DeterministicShims).FullName);
        _preemptionPoint = module.ImportReference(_seams.Methods.Single(method => method.Name == nameof(DeterministicShims.Point)));
    }

    /// <summary>Returns the rewritten assembly, and its debug symbols if it has any.</summary>
    public static (Stream Code, Stream? Symbols) Rewrite(string file)
    {
        var resolver = new DefaultAssemblyResolver();
        resolver.AddSearchDirectory(Path.GetDirectoryName(file));
        foreach (var shared in new[] { typeof(object), typeof(Microsoft.AspNetCore.Http.HttpContext) })
            resolver.AddSearchDirectory(Path.GetDirectoryName(shared.Assembly.Location));
        var hasSymbols = File.Exists(Path.ChangeExtension(file, ".pdb"));
        using var module = ModuleDefinition.ReadModule(
            file, new ReaderParameters { AssemblyResolver = resolver, ReadSymbols = hasSymbols, InMemory = true });
        var isSeamsAssembly = module.Assembly.Name.Name == typeof(DeterministicShims).Assembly.GetName().Name;
        using var seamsModule = isSeamsAssembly
            ? null
            : ModuleDefinition.ReadModule(
                typeof(DeterministicShims).Assembly.Location, new ReaderParameters { AssemblyResolver = resolver, InMemory = true });
        var rewriter = new AssemblyRewriter(module, seamsModule ?? module);
        foreach (var type in module.GetAllTypes())
        {
            // Seams is declared in a namespace.
            if (isSeamsAssembly && type.FullName.StartsWith(typeof(DeterministicShims).Namespace!, StringComparison.Ordinal)) continue;
            foreach (var method in type.Methods.Where(method => method.HasBody)) rewriter.Rewrite(method.Body);
        }

        if (rewriter._missingReplacements.Count > 0)
            throw new NotSupportedException(
                $"{file} calls thread pool or clock methods that have no replacement. "
                + $"Add these to Seams: {string.Join("; ", rewriter._missingReplacements)}");
        var (code, symbols) = (new MemoryStream(), hasSymbols ? new MemoryStream() : null);
        var writing = new WriterParameters
        {
            WriteSymbols = hasSymbols,
            SymbolStream = symbols,
            SymbolWriterProvider = hasSymbols ? new PortablePdbWriterProvider() : null,
        };
        module.Write(code, writing);
        code.Position = 0;
        if (symbols is not null) symbols.Position = 0;
        return (code, symbols);
    }

    private void Rewrite(MethodBody body)
    {
        body.SimplifyMacros();
        var takesLock = body.Instructions.Any(static instruction =>
            instruction.Operand is MethodReference { DeclaringType.FullName: "System.Threading.Lock" or "System.Threading.Monitor" });
        var il = body.GetILProcessor();
        foreach (var instruction in body.Instructions.ToArray())
        {
            if (instruction.OpCode.Code is not (Code.Call or Code.Callvirt) || instruction.Operand is not MethodReference called) continue;
            var declaring = called.DeclaringType.GetElementType().FullName;
            var name = $"{declaring}.{called.Name}";
            if (called.Name == "ConfigureAwait" && called.Parameters.Count > 0) ForceCapturedContext(il, instruction, called);
            else if (ReplacedMethods.Contains(name)) RedirectCall(instruction, called);
            else if (!takesLock && IsSharedAccess(declaring, called.Name)) InsertPreemptionPoint(il, instruction);
        }

        body.OptimizeMacros();
    }

    private static bool IsSharedAccess(string declaring, string method) =>
        AtomicAccessTypes.Contains(declaring)
        || (ChannelMethods.Contains(method) && declaring.StartsWith("System.Threading.Channels.Channel", StringComparison.Ordinal));

    // Makes ConfigureAwait keep the context: replaces a bool argument with true, or adds the ContinueOnCapturedContext flag. The original
    // instruction is modified in place, so that branches to it reach the inserted code.
    private static void ForceCapturedContext(ILProcessor il, Instruction instruction, MethodReference called)
    {
        var call = Instruction.Create(instruction.OpCode, called);
        if (called.Parameters[^1].ParameterType.FullName == "System.Boolean")
        {
            (instruction.OpCode, instruction.Operand) = (OpCodes.Pop, null);
            InsertAfter(il, instruction, Instruction.Create(OpCodes.Ldc_I4_1), call);
        }
        else
        {
            (instruction.OpCode, instruction.Operand) = (OpCodes.Ldc_I4_1, null);
            InsertAfter(il, instruction, Instruction.Create(OpCodes.Or), call);
        }
    }

    private void InsertPreemptionPoint(ILProcessor il, Instruction instruction)
    {
        // A prefix (constrained, tail) must directly precede its call, so no preemption point can be inserted here.
        if (instruction.Previous?.OpCode.OpCodeType == OpCodeType.Prefix) return;
        var call = Instruction.Create(instruction.OpCode, (MethodReference)instruction.Operand);
        (instruction.OpCode, instruction.Operand) = (OpCodes.Call, _preemptionPoint);
        InsertAfter(il, instruction, call);
    }

    private void RedirectCall(Instruction instruction, MethodReference called)
    {
        var parameters = called.Parameters.Select(parameter => FormatTypeForMatching(parameter.ParameterType)).ToList();
        if (called.HasThis)
            parameters.Insert(
                0,
                called.DeclaringType is GenericInstanceType type
                    ? $"{type.ElementType.Name}<{string.Join(',', type.GenericArguments.Select(_ => "T"))}>"
                    : called.DeclaringType.Name);
        var candidate = _seams.Methods.FirstOrDefault(method =>
            method.Name == called.Name
            && method.Parameters.Select(parameter => FormatTypeForMatching(parameter.ParameterType)).SequenceEqual(parameters)
            && method.GenericParameters.Count == GenericArguments(called).Count);
        if (candidate is null)
        {
            _missingReplacements.Add(called.FullName);
            return;
        }

        var target = _module.ImportReference(candidate);
        if (GenericArguments(called) is { Count: > 0 } arguments)
        {
            var instance = new GenericInstanceMethod(target);
            foreach (var argument in arguments) instance.GenericArguments.Add(argument);
            target = instance;
        }

        (instruction.OpCode, instruction.Operand) = (OpCodes.Call, target);
    }

    private static List<TypeReference> GenericArguments(MethodReference called)
    {
        if (called is GenericInstanceMethod method) return [.. method.GenericArguments];
        return called.DeclaringType is GenericInstanceType type ? [.. type.GenericArguments] : [];
    }

    // Returns a simplified type name that is precise enough to distinguish overloads.
    private static string FormatTypeForMatching(TypeReference type) => type switch
    {
        ArrayType array => $"{FormatTypeForMatching(array.ElementType)}[]",
        GenericInstanceType instance =>
            $"{instance.ElementType.Name}<{string.Join(',', instance.GenericArguments.Select(argument => argument is GenericParameter ? "T" : FormatTypeForMatching(argument)))}>",
        GenericParameter => "T",
        _ => type.Name,
    };

    private static void InsertAfter(ILProcessor il, Instruction at, params Instruction[] added)
    {
        foreach (var instruction in added)
        {
            il.InsertAfter(at, instruction);
            at = instruction;
        }
    }
}
