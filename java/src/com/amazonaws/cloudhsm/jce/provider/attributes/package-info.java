/** Attributes that describe a key to generate, import, derive, unwrap or find. */
package com.amazonaws.cloudhsm.jce.provider.attributes;
