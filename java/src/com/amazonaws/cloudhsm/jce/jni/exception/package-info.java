/** The provider's exceptions, under the names that AWS gives them. */
package com.amazonaws.cloudhsm.jce.jni.exception;
