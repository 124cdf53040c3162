using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Runtimes.Containers;

/// <summary>A CPU architecture and the machine code of <see cref="SyscallInterpreter"/> for it.</summary>
/// <param name="Name">The name in GNU target triples.</param>
/// <param name="ElfMachine">The <c>e_machine</c> value of the ELF header.</param>
/// <param name="Listing">The source, in GNU assembler syntax.</param>
/// <param name="Code">The assembled code, in hexadecimal. A test checks it against the source.</param>
internal sealed record CpuArchitecture(string Name, int ElfMachine, string Listing, string Code)
{
    public static readonly CpuArchitecture X64 = new("x86_64", 62,
        """
        .intel_syntax noprefix
        _start: mov r12d, 0x20000000
                mov rsi, r12
        read:   xor eax, eax
                mov edi, 3
                mov edx, 0x100000
                syscall
                add rsi, rax
                test rax, rax
                jg read
                lea rbx, [r12+16]
        next:   mov rax, [rbx]
                mov rdi, [rbx+8]
                mov rsi, [rbx+16]
                mov rdx, [rbx+24]
                mov r10, [rbx+32]
                mov r8, [rbx+40]
                mov r9, [rbx+48]
                syscall
                mov rcx, [rbx+56]
                mov [rcx], rax
                test rax, rax
                js failed
                jz zero
                mov rbx, [rbx+80]
                jmp next
        failed: mov [r12], rbx
                mov [r12+8], rax
                mov rbx, [rbx+64]
                jmp next
        zero:   mov rbx, [rbx+72]
                jmp next

        """,
        "41bc000000204c89e631c0bf03000000ba000010000f054801c64885c07fea498d5c2410488b03488b7b08488b7310488b5318"
        + "4c8b53204c8b43284c8b4b300f05488b4b384889014885c078087415488b5b50ebcf49891c244989442408488b5b40ebc0488b5b48"
        + "ebba");

    public static readonly CpuArchitecture Arm64 = new("aarch64", 183,
        """
        _start: mov x20, #0x20000000
                mov x21, x20
        read:   mov x8, #63
                mov x0, #3
                mov x1, x21
                mov x2, #0x100000
                svc #0
                add x21, x21, x0
                cmp x0, #0
                b.gt read
                add x19, x20, #16
        next:   ldp x8, x0, [x19]
                ldp x1, x2, [x19, #16]
                ldp x3, x4, [x19, #32]
                ldp x5, x9, [x19, #48]
                svc #0
                str x0, [x9]
                cmp x0, #0
                b.lt failed
                b.eq zero
                ldr x19, [x19, #80]
                b next
        failed: stp x19, x0, [x20]
                ldr x19, [x19, #64]
                b next
        zero:   ldr x19, [x19, #72]
                b next

        """,
        "1400a4d2f50314aae80780d2600080d2e10315aa0202a0d2010000d4b502008b1f0000f1"
        + "2cffff5493420091680240a9610a41a9631242a9652643a9010000d4200100f91f0000f1"
        + "8b000054c0000054732a40f9f6ffff17930200a9732240f9f3ffff17732640f9f1ffff17");

    public static CpuArchitecture OfHost => Native.IsArm64 ? Arm64 : X64;

    /// <summary>
    /// The <c>AUDIT_ARCH_*</c> value for seccomp: the ELF machine with the 64-bit and little-endian flags.
    /// </summary>
    public uint AuditArch => 0xc0000000 | (uint)ElfMachine;
}
