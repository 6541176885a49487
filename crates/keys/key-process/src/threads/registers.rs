//! Clears what a computation leaves in vector registers. While a thread is blocked the kernel keeps
//! them in its own memory, where ptrace reads them.

/// Zeroes every vector register of the calling thread that this processor has. Call it just before
/// a lane (a thread that serves a socket) blocks.
#[cfg(target_arch = "x86_64")]
pub fn wipe_registers() {
    if std::arch::is_x86_feature_detected!("avx512vl") {
        // SAFETY: the processor has AVX-512VL.
        unsafe { x86_64::wipe_avx512vl() };
    } else if std::arch::is_x86_feature_detected!("avx512f") {
        // SAFETY: the processor has AVX-512F.
        unsafe { x86_64::wipe_avx512f() };
    }
    if std::arch::is_x86_feature_detected!("avx") {
        // SAFETY: the processor has AVX.
        unsafe { x86_64::wipe_avx() };
        return;
    }
    x86_64::wipe_sse();
}

/// Zeroes every vector register of the calling thread. Call it just before a lane (a thread that
/// serves a socket) blocks.
#[cfg(target_arch = "aarch64")]
pub fn wipe_registers() {
    aarch64::wipe_vectors();
}

/// Does nothing: the registers of this architecture are not known here.
#[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
pub fn wipe_registers() {}

#[cfg(target_arch = "x86_64")]
mod x86_64 {
    use std::arch::asm;

    /// Zeroes the registers that VZEROALL does not: vector registers 16 to 31, with instructions of
    /// the given `$width`, and the mask registers.
    macro_rules! wipe_upper {
        ($width:literal) => {
            asm!(
                ".irp number,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31",
                concat!(
                    "vpxord ",
                    $width,
                    "\\number, ",
                    $width,
                    "\\number, ",
                    $width,
                    "\\number"
                ),
                ".endr",
                ".irp number,0,1,2,3,4,5,6,7",
                "kxorw k\\number, k\\number, k\\number",
                ".endr",
                clobber_abi("C"),
                options(nomem, nostack),
            )
        };
    }

    /// Zeroes vector registers 16 to 31 and the mask registers. A 128-bit write also clears the
    /// rest of a vector register. It avoids 512-bit instructions, after which many processors run a
    /// third slower for about a millisecond.
    ///
    /// # Safety
    /// The processor must have AVX-512VL.
    pub(super) unsafe fn wipe_avx512vl() {
        // SAFETY: every register written is declared as clobbered; AVX-512VL is there.
        unsafe { wipe_upper!("xmm") };
    }

    /// The fallback for processors without the 128-bit forms of these instructions.
    ///
    /// # Safety
    /// The processor must have AVX-512F.
    pub(super) unsafe fn wipe_avx512f() {
        // SAFETY: every register written is declared as clobbered; AVX-512F is there.
        unsafe { wipe_upper!("zmm") };
    }

    /// Zeroes zmm0 to zmm15 in their full width.
    ///
    /// # Safety
    /// The processor must have AVX.
    pub(super) unsafe fn wipe_avx() {
        // SAFETY: the C calling convention preserves no vector register, so all are clobbered.
        unsafe { asm!("vzeroall", clobber_abi("C"), options(nomem, nostack)) };
    }

    /// Zeroes xmm0 to xmm15, which every x86-64 processor has.
    pub(super) fn wipe_sse() {
        // SAFETY: the C calling convention preserves no vector register, so all are clobbered.
        unsafe {
            asm!(
                "pxor xmm0, xmm0",
                "pxor xmm1, xmm1",
                "pxor xmm2, xmm2",
                "pxor xmm3, xmm3",
                "pxor xmm4, xmm4",
                "pxor xmm5, xmm5",
                "pxor xmm6, xmm6",
                "pxor xmm7, xmm7",
                "pxor xmm8, xmm8",
                "pxor xmm9, xmm9",
                "pxor xmm10, xmm10",
                "pxor xmm11, xmm11",
                "pxor xmm12, xmm12",
                "pxor xmm13, xmm13",
                "pxor xmm14, xmm14",
                "pxor xmm15, xmm15",
                clobber_abi("C"),
                options(nomem, nostack),
            );
        }
    }
}

#[cfg(target_arch = "aarch64")]
mod aarch64 {
    use std::arch::asm;

    /// Zeroes v0 to v31. Writing one of them also clears the rest of its SVE register.
    pub(super) fn wipe_vectors() {
        // SAFETY: every register written is declared as clobbered.
        unsafe {
            asm!(
                "movi v0.2d, #0", "movi v1.2d, #0", "movi v2.2d, #0", "movi v3.2d, #0",
                "movi v4.2d, #0", "movi v5.2d, #0", "movi v6.2d, #0", "movi v7.2d, #0",
                "movi v8.2d, #0", "movi v9.2d, #0", "movi v10.2d, #0", "movi v11.2d, #0",
                "movi v12.2d, #0", "movi v13.2d, #0", "movi v14.2d, #0", "movi v15.2d, #0",
                "movi v16.2d, #0", "movi v17.2d, #0", "movi v18.2d, #0", "movi v19.2d, #0",
                "movi v20.2d, #0", "movi v21.2d, #0", "movi v22.2d, #0", "movi v23.2d, #0",
                "movi v24.2d, #0", "movi v25.2d, #0", "movi v26.2d, #0", "movi v27.2d, #0",
                "movi v28.2d, #0", "movi v29.2d, #0", "movi v30.2d, #0", "movi v31.2d, #0",
                out("v0") _, out("v1") _, out("v2") _, out("v3") _,
                out("v4") _, out("v5") _, out("v6") _, out("v7") _,
                out("v8") _, out("v9") _, out("v10") _, out("v11") _,
                out("v12") _, out("v13") _, out("v14") _, out("v15") _,
                out("v16") _, out("v17") _, out("v18") _, out("v19") _,
                out("v20") _, out("v21") _, out("v22") _, out("v23") _,
                out("v24") _, out("v25") _, out("v26") _, out("v27") _,
                out("v28") _, out("v29") _, out("v30") _, out("v31") _,
                options(nomem, nostack),
            );
        }
    }
}
